/**
 * Reads the page of a stream that follows an offset. Clients and handlers read by the same rules.
 */
import type { StreamOffset, StreamRefusal } from "#core/model/index";
import { streamRefusal } from "./stream-edit.ts";
import type { ChunkRange, StreamChunk, StreamHead } from "./stream-rows.ts";

/**
 * Selects the messages that a reader sees. `committed` omits the output of failed runs of a step
 * (discarded drafts and their resets), and ends before a draft that is still open.
 */
export type StreamReadMode = "all" | "committed";

export interface PageRequest {
  readonly from: StreamOffset | "start" | "now";
  readonly view: StreamReadMode;
  /** The page ends with the append that reaches `bytesMax` or `appendsMax`. */
  readonly bytesMax: number;
  readonly appendsMax: number;
}

export interface ChunkPage {
  readonly kind: "page";
  readonly from: StreamOffset;
  readonly chunks: readonly StreamChunk[];
  readonly next: StreamOffset;
  /** True if the stream currently has no messages after `next` that this read mode shows. */
  readonly isUpToDate: boolean;
  /** True if the stream is closed, and has no messages after `next` that this read mode shows. */
  readonly isAtEnd: boolean;
}

type Fetch = (range: ChunkRange) => readonly StreamChunk[];

export function readPage(
  head: StreamHead,
  request: PageRequest,
  fetch: Fetch,
): ChunkPage | StreamRefusal {
  const { view, bytesMax, appendsMax } = request;
  const limit = (view === "committed" ? head.writer?.draft?.from : undefined) ?? head.end;
  const named = { start: head.start, now: limit };
  const { position, hash } = typeof request.from === "string" ? named[request.from] : request.from;
  const from = { position, hash };
  if (position < head.start.position) {
    return streamRefusal("STREAM_OFFSET_GONE", head, "has been trimmed beyond this offset");
  }
  if (position > head.end.position) return unknownOffsetRefusal(head);
  const skip = (at: StreamOffset) => (view === "committed" ? skipDiscarded(head, at) : at);
  let next = skip(from);
  const to = Math.min(limit.position, next.position + appendsMax);
  const fetched = next.position < to ? fetch({ from: next.position, to, bytesMax }) : [];
  const first = next === from ? fetched[0] : undefined;
  if (hash !== (first?.before ?? hashAt(head, position, fetch))) return unknownOffsetRefusal(head);

  const chunks: StreamChunk[] = [];
  const base = next.position;
  for (let chunk = fetched[0]; chunk !== undefined; chunk = fetched[next.position - base]) {
    chunks.push(chunk);
    next = skip({ position: next.position + 1, hash: chunk.after });
  }
  const isUpToDate = next.position >= limit.position;
  return { kind: "page", from, chunks, next, isUpToDate, isAtEnd: isUpToDate && head.isClosed };
}

function hashAt({ end, writer }: StreamHead, position: number, fetch: Fetch): number | undefined {
  const known = position === end.position ? end : writer?.draft?.from;
  if (known?.position === position) return known.hash;
  return fetch({ from: position, to: position + 1, bytesMax: 1 })[0]?.before;
}

/** Returns the end of the discarded range that contains an offset, or else the offset itself. */
function skipDiscarded({ discarded }: StreamHead, at: StreamOffset): StreamOffset {
  let [low, high] = [0, discarded.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((discarded[middle]?.to.position ?? 0) <= at.position) low = middle + 1;
    else high = middle;
  }
  const range = discarded[low];
  return range !== undefined && range.from <= at.position ? range.to : at;
}

export function unknownOffsetRefusal(head: StreamHead): StreamRefusal {
  const cause = "it was created again, or restored to an earlier time";
  return streamRefusal("STREAM_OFFSET_GONE", head, `never had this offset: ${cause}`);
}
