/** Timeouts for waits on the client, in milliseconds. */
export interface Http2Timeouts {
  /** A connection without streams is closed gracefully after this time. */
  readonly idleMs: number;
  /** A request whose body stops arriving for this long gets a 408. */
  readonly bodyMs: number;
  /** A stream is reset if the client reads none of its response for this long. */
  readonly drainMs: number;
  /**
   * A shorter timeout that replaces `drainMs` while the memory budget for unread responses is
   * running low.
   */
  readonly stallMs: number;
  /** After this idle time, a client is assumed to have read its last response. */
  readonly readingMs: number;
}

/**
 * The default timeouts, which match those of `Http1Server`.
 *
 * The idle timeout is long, because closing an idle connection races with the next request on it.
 */
export const DEFAULT_TIMEOUTS: Http2Timeouts = {
  idleMs: 3_600_000,
  bodyMs: 60_000,
  drainMs: 300_000,
  stallMs: 10_000,
  readingMs: 5_000,
};
