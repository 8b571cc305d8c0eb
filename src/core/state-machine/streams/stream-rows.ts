/** What a partition stores of its streams. */
import type {
  InvocationId,
  StreamAddress,
  StreamExpiry,
  StreamMessages,
  StreamOffset,
  StreamOutcome,
  StreamProducer,
} from "#core/model/index";

/** An offset, with the sums of all appends before it. */
export interface StreamPlace extends StreamOffset {
  readonly bytes: number;
  readonly count: number;
}

/** One append. Its row never changes. */
export interface StreamChunk extends StreamMessages {
  /** The hashes of the offsets before and after it. */
  readonly before: number;
  readonly after: number;
  /** Whether a draft has appended it. */
  readonly isDraft?: boolean | undefined;
  /** Only of a reset, whose `data` are its further members: the messages that readers forget. */
  readonly drop?: number | undefined;
}

/** One run of an invocation. */
export interface StreamCaller {
  readonly invocationId: InvocationId;
  readonly incarnation: number;
}

/** What tells repeated and late appends. The stream has one, and each draft has its own. */
export interface AppendOrder {
  /** The last append of each producer. */
  readonly producers: readonly StreamProducer[];
  /** The last `Stream-Seq`. */
  readonly order: string | undefined;
}

export interface OpenDraft extends AppendOrder {
  readonly id: string;
  /** The place before its first message; undefined while it has none. */
  readonly from: StreamPlace | undefined;
  /** Its own messages. Others may have appended between them. */
  readonly count: number;
}

/** A draft that has ended. A commit may still name it. */
export interface PastDraft {
  readonly id: string;
  /** The positions between which its messages are. */
  readonly from: number;
  readonly to: number;
  readonly count: number;
  /** Whether readers have its messages for good. */
  readonly isKept: boolean;
}

export interface StreamWriter {
  readonly id: string;
  readonly caller: StreamCaller;
  readonly reset: Uint8Array;
  readonly keeps: boolean;
  /** The position at which it was opened. Nothing after it is trimmed while it is open. */
  readonly openedAt: number;
  readonly draft: OpenDraft | undefined;
}

/** Appends that the committed view leaves out: discarded drafts, and their resets. */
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

/** Everything about a stream but its messages. */
export interface StreamHead extends StreamAddress, StreamExpiry, AppendOrder {
  readonly contentType: string;
  /** The log index of its creation, which tells it from earlier streams of its name. */
  readonly born: number;
  readonly createdAtMs: number;
  /** The last append or change, or the last read that was noted. */
  readonly touchedAtMs: number;
  /** How long it is kept after that, unless it has an expiry of its own. */
  readonly retentionMs: number;
  /** The time of its timer, which is not after its expiry. */
  readonly timerMs: number;
  readonly start: StreamPlace;
  readonly end: StreamPlace;
  readonly isClosed: boolean;
  /** Older messages are trimmed once the newer ones have this many bytes. */
  readonly keptBytes: number | undefined;
  /** The places to which the front can be trimmed, in their order. */
  readonly cuts: readonly StreamPlace[];
  /** The invocation whose end closes it. */
  readonly owner: StreamCaller | undefined;
  readonly writer: StreamWriter | undefined;
  /** The newest one is the last. */
  readonly pastDrafts: readonly PastDraft[];
  /** In their order; two never touch. */
  readonly discarded: readonly DiscardedRange[];
  readonly waiting: readonly WaitingRead[];
}

/** The last batch of one run of a node. */
export interface StreamSender {
  readonly number: number;
  readonly timeMs: number;
  readonly outcomes: readonly StreamOutcome[];
}

/** Positions from `from` to before `to`. A read ends with the append that reaches `bytesMax`. */
export interface ChunkRange {
  readonly from: number;
  readonly to: number;
  readonly bytesMax: number;
}

export interface StreamTables {
  head(id: InvocationId): StreamHead | undefined;
  /** Announces that the record will read these heads, so that the store loads them together. */
  expect(ids: readonly InvocationId[]): void;
  /** Undefined removes the head. */
  putHead(id: InvocationId, head: StreamHead | undefined): void;
  /** The range must be between the start and the end of the stream. */
  chunks(id: InvocationId, range: ChunkRange): readonly StreamChunk[];
  /** `position` must be the end of the stream. */
  addChunk(id: InvocationId, position: number, chunk: StreamChunk): void;
  /** `from` must be the start of the stream. */
  removeChunks(id: InvocationId, from: number, to: number): void;
  senders(): ReadonlyMap<string, StreamSender>;
  putSender(name: string, sender: StreamSender | undefined): void;
}

/** A read of a stream with a TTL is noted at most once in this part of the TTL. */
const TOUCH_SHARE = 0.1;

/** The word for operators. */
export function stateOfStream({ isClosed, writer }: StreamHead): "open" | "writing" | "closed" {
  if (isClosed) return "closed";
  return writer === undefined ? "open" : "writing";
}

/** When a stream expires unless it is used before. */
export function expiryOf(head: StreamHead): number {
  const { expiresAtMs, ttlMs, touchedAtMs, retentionMs } = head;
  if (expiresAtMs !== undefined) return expiresAtMs;
  // The last read may be that much later than the last one that was noted.
  return touchedAtMs + (ttlMs === undefined ? retentionMs : ttlMs + Math.ceil(ttlMs * TOUCH_SHARE));
}

/** The usual retention waits for the invocations that use a stream. An own expiry does not. */
export function isExpired(head: StreamHead, nowMs: number): boolean {
  if (nowMs < expiryOf(head)) return false;
  if (head.expiresAtMs !== undefined || head.ttlMs !== undefined) return true;
  return head.owner === undefined && head.writer === undefined && head.waiting.length === 0;
}

/** Whether a read has to be noted. */
export function needsTouch(
  { ttlMs, touchedAtMs }: Pick<StreamHead, "ttlMs" | "touchedAtMs">,
  nowMs: number,
): boolean {
  return ttlMs !== undefined && nowMs - touchedAtMs >= ttlMs * TOUCH_SHARE;
}

export function isSameCaller(left: StreamCaller | undefined, right: StreamCaller): boolean {
  return left?.invocationId === right.invocationId && left.incarnation === right.incarnation;
}
