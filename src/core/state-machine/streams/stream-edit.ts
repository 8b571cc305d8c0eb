/** The working copy of a stream while one request changes it. */
import type { ErrorCode } from "#core/errors/index";
import {
  FIRST_OFFSET,
  formatStreamAddress,
  type InvocationId,
  type StreamAddress,
  type StreamBounds,
  type StreamMessages,
  type StreamRefusal,
  type StreamSuccess,
} from "#core/model/index";
import type { Turn } from "../turn.ts";
import {
  type StreamChunk,
  type StreamHead,
  type StreamPosition,
  streamExpiresAtMs,
} from "./stream-rows.ts";

export interface StreamEdit {
  readonly turn: Turn;
  readonly id: InvocationId;
  /**
   * The stream's metadata. Each change replaces this value, and `storeStream` stores the final one.
   */
  head: StreamHead;
}

/**
 * The number of positions at which a stream can be trimmed, per `keptBytes` of data. Trimming only
 * at those positions keeps about 1/16 more data than required.
 */
const TRIM_POINTS_PER_SIZE = 16;
const FIRST_POSITION: StreamPosition = { ...FIRST_OFFSET, bytes: 0, count: 0 };

export function newStreamHead(
  { logIndex, nowMs }: Turn,
  { scope, name }: StreamAddress,
  { contentType, retentionMs }: Pick<StreamHead, "contentType" | "retentionMs">,
): StreamHead {
  return {
    scope,
    name,
    contentType,
    ttlMs: undefined,
    expiresAtMs: undefined,
    producers: [],
    order: undefined,
    born: logIndex,
    createdAtMs: nowMs,
    touchedAtMs: nowMs,
    retentionMs,
    timerMs: 0,
    start: FIRST_POSITION,
    end: FIRST_POSITION,
    isClosed: false,
    keptBytes: undefined,
    cuts: [],
    owner: undefined,
    writer: undefined,
    pastDrafts: [],
    discarded: [],
    waiting: [],
  };
}

export function changeStreamHead(edit: StreamEdit, changes: Partial<StreamHead>): void {
  edit.head = { ...edit.head, ...changes };
}

/** Appends a chunk without checking any bound. */
export function appendChunk(
  edit: StreamEdit,
  content: Omit<StreamChunk, "before" | "after">,
): void {
  const { turn, id, head } = edit;
  const { position, hash: before, bytes, count } = head.end;
  const after = nextOffsetHash(before, turn);
  const { data, isDraft, drop } = content;
  const chunk = { data, count: content.count, before, after, isDraft, drop };
  turn.state.streams.addChunk(id, position, chunk);
  const end = {
    position: position + 1,
    hash: after,
    bytes: bytes + data.length,
    count: count + chunk.count,
  };
  const sinceCut = end.bytes - (head.cuts.at(-1) ?? head.start).bytes;
  const isCut = head.keptBytes !== undefined && sinceCut * TRIM_POINTS_PER_SIZE >= head.keptBytes;
  const cuts = isCut ? [...head.cuts.slice(-4 * TRIM_POINTS_PER_SIZE), end] : head.cuts;
  edit.head = { ...head, end, cuts, touchedAtMs: turn.nowMs };
}

/**
 * Returns the hash that is part of the stream's next offset. It is derived from the log record's
 * time and index, so it differs if the stream was recreated or restored. It has 52 bits, and
 * reveals nothing about the messages.
 */
export function nextOffsetHash(hash: number, { nowMs, logIndex }: Turn): number {
  const high = mix(Math.floor(hash / 2 ** 32), mix(hash >>> 0, logIndex));
  const low = mix(hash >>> 0, mix(high, nowMs));
  return (mix(high, low) >>> 12) * 2 ** 32 + low;
}

function mix(left: number, right: number): number {
  let bits = Math.imul(left ^ 0x9e3779b9, 0x85ebca6b) ^ right;
  bits = Math.imul(bits ^ (bits >>> 15), 0xc2b2ae35);
  return (bits ^ (bits >>> 13)) >>> 0;
}

/**
 * The most appends and bytes that a stream accepts while a draft is uncommitted, counted from the
 * draft's first message. The bounds exist since one log record may have to copy them all.
 */
export const DRAFT_APPENDS_MAX = 200_000;
export const DRAFT_BYTES_MAX = 32 * 1024 * 1024;

/** Returns a refusal if an append would exceed the bounds of the stream or of its open draft. */
export function findExceededBound(
  head: StreamHead,
  { data }: StreamMessages,
  bounds: StreamBounds,
): StreamRefusal | undefined {
  const bytes = head.end.bytes + data.length;
  if (bytes - head.start.bytes > bounds.bytesMax) {
    const bound = `${bounds.bytesMax} bytes (streams.max-stream-size)`;
    return streamRefusal("STREAM_FULL", head, `can have at most ${bound}`);
  }
  const from = head.writer?.draft?.from;
  if (from === undefined) return undefined;
  const isLong = head.end.position - from.position >= DRAFT_APPENDS_MAX;
  if (!isLong && bytes - from.bytes <= DRAFT_BYTES_MAX) return undefined;
  const bound = `${DRAFT_APPENDS_MAX} appends and ${DRAFT_BYTES_MAX} bytes`;
  return streamRefusal("STREAM_FULL", head, `takes at most ${bound} while one draft is open`);
}

/**
 * Stores an edited stream: trims its oldest messages, sets its expiry timer, and writes its
 * metadata.
 */
export function storeStream(edit: StreamEdit): void {
  trimFront(edit);
  const { turn, id, head } = edit;
  const timeMs = streamExpiresAtMs(head);
  // Replace the timer only if the stream now expires earlier. If it expires later, the old timer
  // sets a new one when it fires.
  if (head.timerMs === 0 || timeMs < head.timerMs) {
    removeStreamTimer(edit);
    const timer = { kind: "stream", timeMs: Math.max(1, timeMs), streamId: id } as const;
    turn.state.timers.add(timer);
    turn.effects.push({ kind: "set-timer", timer });
    changeStreamHead(edit, { timerMs: timer.timeMs });
  }
  turn.state.streams.putHead(id, edit.head);
}

export function removeStreamTimer({ turn, id, head: { timerMs } }: StreamEdit): void {
  if (timerMs !== 0) turn.state.timers.remove({ kind: "stream", timeMs: timerMs, streamId: id });
}

function trimFront(edit: StreamEdit): void {
  const { keptBytes, cuts, end, writer, discarded } = edit.head;
  if (keptBytes === undefined) return;
  const positionMax = writer?.openedAt ?? end.position;
  const start = cuts.findLast(
    (cut) => end.bytes - cut.bytes >= keptBytes && cut.position <= positionMax,
  );
  if (start === undefined) return;
  edit.turn.state.streams.removeChunks(edit.id, edit.head.start.position, start.position);
  changeStreamHead(edit, {
    start,
    cuts: cuts.filter(({ position }) => position > start.position),
    discarded: discarded.filter(({ to }) => to.position > start.position),
  });
}

export function streamSuccess({ end, isClosed }: StreamHead, isNew: boolean): StreamSuccess {
  return { kind: "done", isNew, end: { position: end.position, hash: end.hash }, isClosed };
}

/**
 * Builds the refusal of an operation on a stream.
 * @param rest continues a sentence that begins with the name of the stream
 */
export function streamRefusal(
  code: ErrorCode,
  address: StreamAddress,
  rest: string,
): StreamRefusal {
  return { kind: "refused", code, message: `The stream ${formatStreamAddress(address)} ${rest}` };
}

export function streamNotFoundRefusal(address: StreamAddress): StreamRefusal {
  return streamRefusal("STREAM_NOT_FOUND", address, "does not exist");
}

export function streamClosedRefusal(head: StreamHead): StreamRefusal {
  return {
    ...streamRefusal("STREAM_CLOSED", head, "is closed"),
    end: streamSuccess(head, false).end,
  };
}
