/** Up to this share of the event loop's time, a node has room for a backup at full speed. */
const CALM_SHARE = 0.5;
/** From this share on, a backup is as slow as it gets. */
const BUSY_SHARE = 0.9;
/** Some five times the CPU time that reading, hashing and writing take. */
const MS_PER_BYTE = 1_000 / 12e6;
const MS_PER_ROW = 0.015;
/** A node without a call for so long is kept busy by the backup alone. */
const QUIET_MS = 100;

/** What a node has done for an image since it last asked. */
export interface Work {
  readonly bytes: number;
  readonly rows: number;
}

/** How a node is doing. */
export interface Load {
  readonly nowMs: number;
  /** Of the event loop's time, the backup included. */
  readonly busyShare: number;
  /** Grows with every record that the node applies. */
  readonly applied: number;
}

/**
 * Spreads an image over time, so that calls come first. The time in which the backup has waited
 * behind calls counts as rest, so a node at full load still gets through its data.
 */
export class BackupPace {
  /** When the present piece of work could begin. */
  #beganMs = Number.NEGATIVE_INFINITY;
  #applied: number | undefined;
  #calledAtMs = Number.NEGATIVE_INFINITY;

  /** Returns how long to rest before the next piece of work. */
  restAfter({ bytes, rows }: Work, { nowMs, busyShare, applied }: Load): number {
    if (applied !== (this.#applied ?? applied)) this.#calledAtMs = nowMs;
    this.#applied = applied;
    const pressure = (busyShare - CALM_SHARE) / (BUSY_SHARE - CALM_SHARE);
    const share = nowMs - this.#calledAtMs > QUIET_MS ? 0 : Math.min(Math.max(pressure, 0), 1);
    const dueMs = this.#beganMs + share * (bytes * MS_PER_BYTE + rows * MS_PER_ROW);
    // Time that was lost is not made up for: that would come in bursts.
    this.#beganMs = Math.max(dueMs, nowMs);
    return this.#beganMs - nowMs;
  }
}
