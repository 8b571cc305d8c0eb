/** Timers of the transports. Any delay works: beyond 24.8 days too, and `Infinity` never fires. */

import type { ScheduledCall, Scheduler } from "#base/clock";
import { withLongDelays } from "#base/long-timer";

/** Keep the process alive until they fire or are cancelled. */
export const timers: Scheduler = withLongDelays({
  after: (delayMs, run): ScheduledCall => {
    const timer = setTimeout(run, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
});

/** The same for a timer that keeps no process alive. */
export const backgroundTimers: Scheduler = withLongDelays({
  after: (delayMs, run): ScheduledCall => {
    const timer = setTimeout(run, delayMs).unref();
    return { cancel: () => clearTimeout(timer) };
  },
});

/** A setting in which zero stands for "never". */
export function orNever(delayMs: number): number {
  return delayMs > 0 ? delayMs : Number.POSITIVE_INFINITY;
}
