import { performance } from "node:perf_hooks";
import type { Clock, Scheduler } from "#base/clock";
import { withLongDelays } from "#base/long-timer";

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

/** Timers for what may be left undone: they do not keep the process alive. */
export const backgroundScheduler: Scheduler = withLongDelays({
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs).unref();
    return { cancel: () => clearTimeout(timer) };
  },
});
