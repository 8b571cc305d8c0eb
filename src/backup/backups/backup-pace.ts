/** Up to this event loop utilization, a backup runs at full speed. */
const CALM_SHARE = 0.5;
/** From this event loop utilization on, a backup runs at its lowest speed. */
const BUSY_SHARE = 0.9;
/**
 * Milliseconds per byte at a backup's lowest speed: about five times the CPU time that reading,
 * hashing and writing take.
 */
const MS_PER_BYTE = 1_000 / 12e6;
const MS_PER_ROW = 0.015;
/**
 * If the node has applied no log record for this long, the backup itself is taken to be its only
 * load, and is not throttled.
 */
const QUIET_MS = 100;

/**
 * The bytes and rows of a partition snapshot that a node has written since the last call of
 * `restAfter`.
 */
export interface ImageWriteCounts {
  readonly bytes: number;
  readonly rows: number;
}

/** A sample of the node's load. */
export interface NodeLoadSample {
  readonly nowMs: number;
  /** The fraction of time that the event loop is busy, including with the backup. */
  readonly busyShare: number;
  /** Grows with every record that the node applies. */
  readonly applied: number;
}

/**
 * Throttles the writing of an image, so that calls have priority. Time that the backup has spent
 * waiting behind calls counts toward its pause, so a fully loaded node still finishes.
 */
export class BackupThrottle {
  /**
   * The time at which the last pause ended, so that the backup could start its current piece of
   * work.
   */
  #beganMs = Number.NEGATIVE_INFINITY;
  #applied: number | undefined;
  #calledAtMs = Number.NEGATIVE_INFINITY;

  /** Returns the milliseconds to pause before the next piece of work. */
  restAfter(
    { bytes, rows }: ImageWriteCounts,
    { nowMs, busyShare, applied }: NodeLoadSample,
  ): number {
    if (applied !== (this.#applied ?? applied)) this.#calledAtMs = nowMs;
    this.#applied = applied;
    const pressure = (busyShare - CALM_SHARE) / (BUSY_SHARE - CALM_SHARE);
    const share = nowMs - this.#calledAtMs > QUIET_MS ? 0 : Math.min(Math.max(pressure, 0), 1);
    const dueMs = this.#beganMs + share * (bytes * MS_PER_BYTE + rows * MS_PER_ROW);
    // A backup that has fallen behind its pace does not catch up, since that would cause bursts.
    this.#beganMs = Math.max(dueMs, nowMs);
    return this.#beganMs - nowMs;
  }
}
