/** Serves handlers that read a stream, and makes them wait if it has no new messages. */
import { ERRORS } from "#core/errors/index";
import {
  concatBytes,
  ENCRYPTED_KINDS,
  encryptedKindOf,
  failureOf,
  formatOffset,
  type InvocationResult,
  NOTIFICATION_TYPES,
  packEncryptedParts,
  type StreamCall,
  type StreamOffset,
  type StreamRefusal,
} from "#core/model/index";
import { send, sendThroughOutbox } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { type ChunkPage, readPage } from "./read-page.ts";
import { changeStreamHead, type StreamEdit, streamRefusal } from "./stream-edit.ts";
import { needsTtlRefresh, type StreamCaller, type WaitingRead } from "./stream-rows.ts";

/**
 * Size limits for the page of messages that a handler reads, since the page is stored in its
 * journal. Appends are limited too, since each adds two parts to an encrypted page.
 */
const PAGE = { view: "committed", bytesMax: 256 * 1024, appendsMax: 400 } as const;
const WAITING_MAX = 1_000;
/** When a stream has too many waiting reads, those that are at least this old get an empty page. */
const WAIT_MS_MIN = 60_000;
/**
 * The most bytes of responses that one record sends to waiting reads. The next record continues.
 */
const ANSWERED_BYTES_MAX = 4 * 1024 * 1024;

const encoder = new TextEncoder();
const [PAGE_START, COMMA] = [encoder.encode('{"messages":['), encoder.encode(",")];

/** A handler's call to a stream that awaits a response. */
export type AwaitingStreamCaller = StreamCaller & { readonly completionId: number };

/** Returns the next page for a handler, or undefined if the handler has to wait for messages. */
export function readForHandler(
  edit: StreamEdit,
  caller: AwaitingStreamCaller,
  { from, isImmediate }: StreamCall & { readonly kind: "read" },
): InvocationResult | undefined {
  const { nowMs } = edit.turn;
  const page = pageAfter(edit, from ?? "start");
  if (page.kind === "refused") return refusalToFailure(page);
  if (needsTtlRefresh(edit.head, nowMs)) changeStreamHead(edit, { touchedAtMs: nowMs });
  if (page.chunks.length > 0 || page.isAtEnd || isImmediate === true) return resultOf(page);
  if (edit.head.waiting.length >= WAITING_MAX) endOldWaitingReads(edit, nowMs - WAIT_MS_MIN);
  const { head } = edit;
  if (head.waiting.length >= WAITING_MAX) {
    const rest = `can have at most ${WAITING_MAX} handlers that wait for it`;
    return refusalToFailure(streamRefusal("TOO_MANY_REQUESTS", head, rest));
  }
  changeStreamHead(edit, {
    waiting: [...head.waiting, { ...caller, from: page.next, sinceMs: nowMs }],
  });
  return undefined;
}

/** Responds to the waiting handlers for which the stream has new messages, or has ended. */
export function wakeWaitingReads(edit: StreamEdit): void {
  const { turn, id, head } = edit;
  if (head.waiting.length === 0) return;
  const limit = head.writer?.draft?.from ?? head.end;
  let bytes = 0;
  const waiting = head.waiting.flatMap((each) => {
    if (bytes > ANSWERED_BYTES_MAX) return each;
    if (each.from.position >= limit.position && !head.isClosed) return each;
    const page = pageAfter(edit, each.from);
    // The page is empty, so keep waiting, but advance the read's offset past discarded drafts: the
    // stream may trim those before the next message arrives.
    if (page.kind === "page" && page.chunks.length === 0 && !page.isAtEnd) {
      return { ...each, from: page.next };
    }
    const result = page.kind === "page" ? resultOf(page) : refusalToFailure(page);
    if (result.kind === "success") bytes += result.value.length;
    respondToCaller(turn, each, result);
    return [];
  });
  changeStreamHead(edit, { waiting });
  if (bytes > ANSWERED_BYTES_MAX) sendThroughOutbox(turn, { kind: "wake-stream", targetId: id });
}

/**
 * Sends an empty page to the reads that have waited since `sinceMs` or longer. A stream is not
 * notified when a waiting invocation ends, so this clears such reads. Invocations that still run
 * read again.
 */
export function endOldWaitingReads(edit: StreamEdit, sinceMs: number): void {
  const isOld = (each: WaitingRead) => each.sinceMs <= sinceMs;
  for (const each of edit.head.waiting.filter(isOld)) {
    respondToCaller(edit.turn, each, resultOf({ chunks: [], next: each.from, isAtEnd: false }));
  }
  changeStreamHead(edit, { waiting: edit.head.waiting.filter((each) => !isOld(each)) });
}

function pageAfter({ turn, id, head }: StreamEdit, from: StreamOffset | "start") {
  return readPage(head, { ...PAGE, from }, (range) => turn.state.streams.chunks(id, range));
}

/**
 * Builds the JSON result for a page of messages. Encrypted messages are not decrypted: they are
 * stored as separate parts between the plaintext parts of the JSON.
 */
function resultOf(page: Pick<ChunkPage, "chunks" | "next" | "isAtEnd">): InvocationResult {
  const { chunks, next, isAtEnd } = page;
  const parts = [
    PAGE_START,
    ...chunks.flatMap(({ data }, i) => (i === 0 ? [data] : [COMMA, data])),
    encoder.encode(`],"offset":"${formatOffset(next)}","closed":${isAtEnd}}`),
  ];
  const isPlain = chunks.every(({ data }) => encryptedKindOf(data) === undefined);
  const value = isPlain ? concatBytes(parts) : packEncryptedParts(ENCRYPTED_KINDS.spliced, parts);
  return { kind: "success", value };
}

export function refusalToFailure({ code, message }: StreamRefusal): InvocationResult {
  return { kind: "failure", failure: failureOf(ERRORS[code].status, message) };
}

export function respondToCaller(
  turn: Turn,
  caller: AwaitingStreamCaller,
  result: InvocationResult,
): void {
  const { invocationId: targetId, completionId, incarnation } = caller;
  const notificationType = NOTIFICATION_TYPES.call;
  send(turn, { kind: "complete", targetId, completionId, notificationType, result, incarnation });
}
