import type { ScheduledCall, Scheduler } from "./clock.ts";

/**
 * The longest delay that a native timer supports, 24.8 days. With a longer delay the timer fires
 * after a millisecond, so a task meant for next month would run a thousand times a second.
 */
export const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Wraps a scheduler so that it accepts any delay, including `Infinity`. It splits long delays into
 * steps.
 * @param short a scheduler for delays up to `TIMER_DELAY_MS_MAX`
 */
export function withLongDelays(short: Scheduler): Scheduler {
  return {
    after: (delayMs, run) =>
      delayMs > TIMER_DELAY_MS_MAX
        ? new SteppedCall(short, delayMs, run)
        : short.after(delayMs, run),
  };
}

/** A scheduled call whose delay is too long for one timer, so it chains several. */
class SteppedCall implements ScheduledCall {
  readonly #short: Scheduler;
  readonly #run: () => void;
  #remainingMs: number;
  #step: ScheduledCall;

  constructor(short: Scheduler, delayMs: number, run: () => void) {
    this.#short = short;
    this.#run = run;
    this.#remainingMs = delayMs;
    this.#step = this.#next();
  }

  cancel(): void {
    this.#step.cancel();
  }

  #next(): ScheduledCall {
    if (this.#remainingMs <= TIMER_DELAY_MS_MAX) {
      return this.#short.after(this.#remainingMs, this.#run);
    }
    this.#remainingMs -= TIMER_DELAY_MS_MAX;
    return this.#short.after(TIMER_DELAY_MS_MAX, () => {
      this.#step = this.#next();
    });
  }
}
