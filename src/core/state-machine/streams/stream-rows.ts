/** The rows that a partition stores for its streams. */
import type {
  InvocationId,
  StreamAddress,
  StreamExpiry,
  StreamMessages,
  StreamOffset,
  StreamOutcome,
  StreamProducer,
} from "#core/model/index";

/** An offset, with the total bytes and messages of all appends before it. */
export interface StreamPosition extends StreamOffset {
  readonly bytes: number;
  readonly count: number;
}

/** The stored messages of one append to a stream. The row never changes. */
export interface StreamChunk extends StreamMessages {
  /**
   * The hashes that are part of the stream's offsets: `before` is the hash of the offset before
   * this append, and `after` that of the offset after it.
   */
  readonly before: number;
  readonly after: number;
  /**
   * True if the append belongs to a draft: the output of one run of a step, which may still be
   * discarded.
   */
  readonly isDraft?: boolean | undefined;
  /**
   * Set only in a reset message, which retracts a failed step's output: the number of messages that
   * readers must drop. `data` then has the reset's other JSON members.
   */
  readonly drop?: number | undefined;
}

/**
 * The invocation that calls a stream. `incarnation` distinguishes it from earlier invocations with
 * the same id.
 */
export interface StreamCaller {
  readonly invocationId: InvocationId;
  readonly incarnation: number;
}

/**
 * The state that detects duplicate and late appends. A stream and each of its drafts have their
 * own.
 */
export interface AppendDedupState {
  /** The last append of each producer. */
  readonly producers: readonly StreamProducer[];
  /** The last value of the `Stream-Seq` header, with which clients order their appends. */
  readonly order: string | undefined;
}

export interface OpenDraft extends AppendDedupState {
  readonly id: string;
  /** The position before the draft's first message, or undefined while it has no message. */
  readonly from: StreamPosition | undefined;
  /**
   * The number of the draft's own messages. Appends from elsewhere may be interleaved with them.
   */
  readonly count: number;
  /** The time at which the attempt started that has begun it. Format 8. */
  readonly attemptMs?: number | undefined;
}

/** A draft (the messages of one run of a step) that has ended. A commit may still name it. */
export interface PastDraft {
  readonly id: string;
  /** The draft's messages are between the positions `from` and `to`. */
  readonly from: number;
  readonly to: number;
  readonly count: number;
  /** True if the draft's messages stay in the stream, and false if they were discarded. */
  readonly isKept: boolean;
}

export interface StreamWriter {
  readonly id: string;
  readonly caller: StreamCaller;
  readonly reset: Uint8Array;
  readonly keeps: boolean;
  /**
   * The position at which the writer was opened. Nothing after it is trimmed while the writer is
   * open.
   */
  readonly openedAt: number;
  readonly draft: OpenDraft | undefined;
}

/**
 * A range of a stream that readers in `committed` mode skip: the output of failed runs of a step,
 * and the reset messages that retract it.
 */
export interface DiscardedRange {
  readonly from: number;
  readonly to: StreamOffset;
}

/** A handler that waits for committed messages. */
export interface WaitingRead extends StreamCaller {
  readonly completionId: number;
  readonly from: StreamOffset;
  readonly sinceMs: number;
}

/** The metadata of a stream: all of its state except the messages. */
export interface StreamHead extends StreamAddress, StreamExpiry, AppendDedupState {
  readonly contentType: string;
  /**
   * The log index of the stream's creation, which distinguishes it from earlier streams with its
   * name.
   */
  readonly born: number;
  readonly createdAtMs: number;
  /** The time of the last append or change, or of the last recorded read. */
  readonly touchedAtMs: number;
  /** The stream is kept this long after `touchedAtMs`, unless it has a TTL or an expiry time. */
  readonly retentionMs: number;
  /** The time of the stream's timer, which is never after its expiry. */
  readonly timerMs: number;
  readonly start: StreamPosition;
  readonly end: StreamPosition;
  readonly isClosed: boolean;
  /** Older messages are trimmed once the newer ones have this many bytes. */
  readonly keptBytes: number | undefined;
  /** The positions to which the front of the stream can be trimmed, in ascending order. */
  readonly cuts: readonly StreamPosition[];
  /** The invocation whose end closes the stream. */
  readonly owner: StreamCaller | undefined;
  readonly writer: StreamWriter | undefined;
  /** Recently ended drafts, oldest first. */
  readonly pastDrafts: readonly PastDraft[];
  /** The discarded ranges in ascending order. Adjacent ranges are merged. */
  readonly discarded: readonly DiscardedRange[];
  readonly waiting: readonly WaitingRead[];
}

/** The last batch of stream writes that one node process has sent, kept to recognise a retry. */
export interface LastStreamWriteBatch {
  readonly number: number;
  readonly timeMs: number;
  readonly outcomes: readonly StreamOutcome[];
}

/**
 * Positions from `from` up to, but excluding, `to`. A read ends with the append that reaches
 * `bytesMax`.
 */
export interface ChunkRange {
  readonly from: number;
  readonly to: number;
  readonly bytesMax: number;
}

export interface StreamTables {
  head(id: InvocationId): StreamHead | undefined;
  /**
   * Prefetches the metadata of streams that the record will read, so that the store loads it with
   * one read.
   */
  expect(ids: readonly InvocationId[]): void;
  /** Stores a stream's metadata, or deletes it if `head` is undefined. */
  putHead(id: InvocationId, head: StreamHead | undefined): void;
  /** Reads the appends in a range, which must be between the start and the end of the stream. */
  chunks(id: InvocationId, range: ChunkRange): readonly StreamChunk[];
  /** Stores an append at `position`, which must be the end of the stream. */
  addChunk(id: InvocationId, position: number, chunk: StreamChunk): void;
  /** Removes the oldest appends. `from` must be the start of the stream. */
  removeChunks(id: InvocationId, from: number, to: number): void;
  senders(): ReadonlyMap<string, LastStreamWriteBatch>;
  putSender(name: string, sender: LastStreamWriteBatch | undefined): void;
}

/** Reads extend a stream's TTL, but are recorded at most once per this fraction of the TTL. */
const TOUCH_SHARE = 0.1;

/** Returns the state of a stream as operators see it. */
export function stateOfStream({ isClosed, writer }: StreamHead): "open" | "writing" | "closed" {
  if (isClosed) return "closed";
  return writer === undefined ? "open" : "writing";
}

/** Returns when a stream expires unless it is used before then. */
export function streamExpiresAtMs(head: StreamHead): number {
  const { expiresAtMs, ttlMs, touchedAtMs, retentionMs } = head;
  if (expiresAtMs !== undefined) return expiresAtMs;
  // Extend the TTL by `TOUCH_SHARE`, since reads within that margin are not recorded.
  return touchedAtMs + (ttlMs === undefined ? retentionMs : ttlMs + Math.ceil(ttlMs * TOUCH_SHARE));
}

/**
 * Returns whether a stream has expired. The default retention does not expire a stream that
 * invocations still use, but a TTL or an expiry time does.
 */
export function isStreamExpired(head: StreamHead, nowMs: number): boolean {
  if (nowMs < streamExpiresAtMs(head)) return false;
  if (head.expiresAtMs !== undefined || head.ttlMs !== undefined) return true;
  return head.owner === undefined && head.writer === undefined && head.waiting.length === 0;
}

/** Returns whether a read has to be recorded, to extend the stream's TTL. */
export function needsTtlRefresh(
  { ttlMs, touchedAtMs }: Pick<StreamHead, "ttlMs" | "touchedAtMs">,
  nowMs: number,
): boolean {
  return ttlMs !== undefined && nowMs - touchedAtMs >= ttlMs * TOUCH_SHARE;
}

export function isSameCaller(left: StreamCaller | undefined, right: StreamCaller): boolean {
  return left?.invocationId === right.invocationId && left.incarnation === right.incarnation;
}
