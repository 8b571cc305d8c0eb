/** Up to this share of the event loop's time, a node has capacity for a backup at full speed. */
const CALM_SHARE = 0.5;
/** From this share on, a backup runs at its lowest speed. */
const BUSY_SHARE = 0.9;
/** The lowest speed: about five times the CPU time that reading, hashing and writing take. */
const MS_PER_BYTE = 1_000 / 12e6;
const MS_PER_ROW = 0.015;
/** If the node has applied no call for this long, its load comes from the backup alone. */
const QUIET_MS = 100;

/** The work that a node has done on an image since the last call of `restAfter`. */
export interface ImageWork {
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
export class BackupPace {
  /** The earliest time at which the current piece of work was allowed to begin. */
  #beganMs = Number.NEGATIVE_INFINITY;
  #applied: number | undefined;
  #calledAtMs = Number.NEGATIVE_INFINITY;

  /** Returns the milliseconds to pause before the next piece of work. */
  restAfter({ bytes, rows }: ImageWork, { nowMs, busyShare, applied }: NodeLoadSample): number {
    if (applied !== (this.#applied ?? applied)) this.#calledAtMs = nowMs;
    this.#applied = applied;
    const pressure = (busyShare - CALM_SHARE) / (BUSY_SHARE - CALM_SHARE);
    const share = nowMs - this.#calledAtMs > QUIET_MS ? 0 : Math.min(Math.max(pressure, 0), 1);
    const dueMs = this.#beganMs + share * (bytes * MS_PER_BYTE + rows * MS_PER_ROW);
    // Lost time is not made up for, since that would cause bursts.
    this.#beganMs = Math.max(dueMs, nowMs);
    return this.#beganMs - nowMs;
  }
}
