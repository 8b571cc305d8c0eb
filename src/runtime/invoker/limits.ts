/** Bounds of the invoker; each says what happens when it is reached. */
export interface InvokerLimits {
  /** Attempts at the same time on this node; others wait for their turn. */
  readonly concurrentAttemptsMax: number;
  /** Body of one message from a deployment; a larger one fails the attempt (RT0003). */
  readonly messageBytesMax: number;
  /** Keys and values sent with Start; what does not fit is left to lazy reads. 0 sends none. */
  readonly eagerStateBytesMax: number;
  /** Levels of an awaited future; a deeper one pauses the invocation (RT0025). */
  readonly futureDepthMax: number;
  /** Reported bytes that are not applied yet; above, the stream is not read. */
  readonly unappliedBytesMax: number;
  /**
   * Incomplete messages and unapplied reports of all streams together; above, the attempt that asks
   * for more fails (RT0001) and is retried.
   */
  readonly memoryBytesMax: number;
  /**
   * How long the rest of a response may take after the outcome, and a handler that was given up may
   * run on; then the stream is reset, and another attempt may start.
   */
  readonly drainTimeoutMs: number;
  /** Invocations that wait for one unreachable deployment as objects; further ones are parked. */
  readonly unparkedMax: number;
  /** Invocations of a service that are parked or wait for a slot; more stay in the store. */
  readonly waitingMax: number;
}

const WAITING_MAX = 200_000;
const MEBIBYTE = 1024 * 1024;
/**
 * What a message may have beside its value: a value as large as a request body may be has to pass.
 */
export const FRAMING_BYTES = 256 * 1024;

/** Defaults, those of the original where it has them. */
export const INVOKER_LIMITS: InvokerLimits = {
  concurrentAttemptsMax: 24_000,
  messageBytesMax: 32 * MEBIBYTE + FRAMING_BYTES,
  eagerStateBytesMax: 32 * MEBIBYTE,
  futureDepthMax: 1000,
  unappliedBytesMax: 2 * MEBIBYTE,
  memoryBytesMax: 1536 * MEBIBYTE,
  drainTimeoutMs: 5000,
  unparkedMax: 1000,
  waitingMax: WAITING_MAX,
};
