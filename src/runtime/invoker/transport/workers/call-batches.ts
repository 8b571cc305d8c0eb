/**
 * Lets calls that are frequent and short share one choice of a connection, so that their messages
 * share writes. Spread one by one, they would cost up to a third more CPU time.
 *
 * Workers then take turns by time. If they are the bottleneck, calls outlast a turn, and so several
 * have work at the same time. Long calls are spread one by one, since each keeps its worker busy.
 */

const TURN_MS = 50;
const FREQUENT_PER_SECOND = 50;
/** A batch has this many calls of this duration. With twice the duration, it has a quarter. */
const SHORT = { calls: 128, durationMs: 250 } as const;
/** If several workers are known, a batch has one's share of the open calls, or at least this. */
const SHARED_CALLS_MIN = 8;
/** The weight of the latest call in the average duration. */
const LATEST_SHARE = 0.05;
const SECOND_MS = 1_000;

export class CallBatches<T> {
  #choice: T | undefined;
  #endMs = 0;
  #left = 0;
  #durationMs = 0;
  #isFrequent = false;
  #calls = 0;
  #countedSinceMs = 0;

  /** Returns the choice for a call that fits into the running batch. */
  current(nowMs: number): T | undefined {
    if (this.#left <= 0 || nowMs >= this.#endMs) return undefined;
    this.#left -= 1;
    this.#calls += 1;
    return this.#choice;
  }

  /** Returns the size of the next batch, given the open calls and the known number of workers. */
  size(calls: number, workers: number, nowMs: number): number {
    const elapsedMs = nowMs - this.#countedSinceMs;
    if (elapsedMs >= SECOND_MS) {
      this.#isFrequent = (this.#calls * SECOND_MS) / elapsedMs >= FREQUENT_PER_SECOND;
      this.#calls = 0;
      this.#countedSinceMs = nowMs;
    }
    if (!this.#isFrequent || this.#durationMs === 0) return 1;
    const byDuration = SHORT.calls * (SHORT.durationMs / this.#durationMs) ** 2;
    const byShare = workers > 1 ? Math.max(SHARED_CALLS_MIN, calls / workers) : Infinity;
    return Math.max(1, Math.floor(Math.min(byDuration, byShare)));
  }

  /** Begins a batch with its first call. */
  begin(choice: T, size: number, nowMs: number): void {
    this.#calls += 1;
    this.#choice = choice;
    this.#endMs = nowMs + TURN_MS;
    this.#left = size - 1;
  }

  /** Lets go of a closed connection, since an old deployment may never get another batch. */
  forget(choice: T): void {
    if (this.#choice !== choice) return;
    this.#choice = undefined;
    this.#left = 0;
  }

  /** A handler that has waited for a minute must not outweigh a hundred short ones. */
  noteDuration(durationMs: number): void {
    const boundedMs = Math.min(durationMs, 12 * SHORT.durationMs);
    this.#durationMs +=
      (boundedMs - this.#durationMs) * (this.#durationMs === 0 ? 1 : LATEST_SHARE);
  }
}
