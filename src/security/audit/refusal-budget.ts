import type { Clock } from "#base/clock";

/** The burst size and the sustained rate for refusals that get an individual entry. */
const AT_ONCE_MAX = 100;
const PER_MINUTE = 10;
const MINUTE_MS = 60_000;

/**
 * Limits the audit entries that refused requests can cause, which would otherwise push out
 * important entries. Ten entries a minute are about 6 MB a day.
 */
export class RefusalAuditBudget {
  readonly #clock: Clock;
  #left = AT_ONCE_MAX;
  #countedAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#countedAtMs = clock.monotonicMs();
  }

  /** Takes one entry from the budget. Returns false if the budget is exhausted. */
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
