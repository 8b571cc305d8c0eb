/**
 * Keeps the latest messages of a stream for display, and marks those that a later reset message has
 * discarded.
 */
import type { StreamMessagePage } from "#core/api-types/streams";
import { escapeInvisible, truncateMiddle } from "./format.ts";

export interface DisplayedStreamMessage {
  /** The message as it was written to the stream. */
  readonly raw: string;
  /** The readable text: the message itself if it is a string, or its `delta` or `text` property. */
  readonly words?: string | undefined;
  readonly is?: "discarded" | "reset" | undefined;
}

export interface DisplayedStream {
  readonly pieces: readonly DisplayedStreamMessage[];
  /** Whether earlier messages are left out. */
  readonly isCut: boolean;
  readonly page: Omit<StreamMessagePage, "messages">;
}

const PIECES_MAX = 2_000;
const PIECE_CHARACTERS_MAX = 5_000;
const CHARACTERS_MAX = 300_000;

export function appendMessagePage(
  known: DisplayedStream | undefined,
  { messages, ...page }: StreamMessagePage,
): DisplayedStream {
  const pieces = [...(known?.pieces ?? [])];
  for (const { base64, text = `base64:${base64}`, drop } of messages.slice(-PIECES_MAX)) {
    for (let at = Math.max(0, pieces.length - (drop ?? 0)); at < pieces.length; at++) {
      pieces[at] = { ...(pieces[at] as DisplayedStreamMessage), is: "discarded" };
    }
    const words = page.is_json ? wordsOf(text) : base64 ? undefined : text;
    const is = drop === undefined ? undefined : "reset";
    pieces.push({
      raw: shown(text),
      words: is || words === undefined ? undefined : shown(words),
      is,
    });
  }
  let [from, charactersLeft] = [pieces.length, CHARACTERS_MAX];
  while (from > 0 && charactersLeft > 0 && pieces.length - from < PIECES_MAX) {
    charactersLeft -= pieces[--from]?.raw.length ?? 0;
  }
  const isCut = from > 0 || messages.length > PIECES_MAX || (known?.isCut ?? !page.is_first);
  return { pieces: pieces.slice(from), isCut, page };
}

/**
 * Shortens and escapes text for display. Returns a copy, because a substring would keep the whole
 * string in memory.
 */
function shown(text: string): string {
  return structuredClone(escapeInvisible(truncateMiddle(text, PIECE_CHARACTERS_MAX)));
}

function wordsOf(json: string): string | undefined {
  const value = JSON.parse(json);
  return [value, value?.delta, value?.text].find((each) => typeof each === "string");
}
