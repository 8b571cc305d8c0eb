import type { Clock } from "#base/clock";

/** Refusals with an entry of their own at once, and per minute for good. */
const AT_ONCE_MAX = 100;
const PER_MINUTE = 10;
const MINUTE_MS = 60_000;

/**
 * Bounds the entries that strangers can cause: they would push out those that matter. 10 a minute
 * are some 6 MB a day.
 */
export class RefusalBudget {
  readonly #clock: Clock;
  #left = AT_ONCE_MAX;
  #countedAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#countedAtMs = clock.monotonicMs();
  }

  /** Takes an entry; false if there is none left. */
  take(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const earned = ((nowMs - this.#countedAtMs) / MINUTE_MS) * PER_MINUTE;
    this.#countedAtMs = nowMs;
    this.#left = Math.min(AT_ONCE_MAX, this.#left + earned);
    if (this.#left < 1) return false;
    this.#left--;
    return true;
  }
}
