/** The real timers. Except for `shortScheduler`, any delay works, and `Infinity` never fires. */
import type { Scheduler } from "#base/clock";
import { withLongDelays } from "#base/long-timer";

/** Use this only for delays that the code bounds, since one beyond 24.8 days fires at once. */
export const shortScheduler: Scheduler = {
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
};

/** A scheduler whose timers keep the process alive until they fire or are cancelled. */
export const systemScheduler: Scheduler = /* @__PURE__ */ withLongDelays(shortScheduler);

/**
 * A scheduler whose timers do not keep the process alive. Use it for work that may be left undone.
 */
export const backgroundScheduler: Scheduler = /* @__PURE__ */ withLongDelays({
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs).unref();
    return { cancel: () => clearTimeout(timer) };
  },
});
