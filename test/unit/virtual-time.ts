import { onTestFinished, vi } from "vitest";
import type { Clock, Scheduler } from "#base/clock";

/** Returns a clock and scheduler that start at 0, and move only in `pass`. Call it in a test. */
export function virtualTime(): Clock & Scheduler & { pass(ms?: number): Promise<unknown> } {
  vi.useFakeTimers({ now: 0, toFake: ["Date", "setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  return {
    nowMs: () => Date.now(),
    // The offset shows code that mixes the two times up.
    monotonicMs: () => Date.now() + 500_000,
    after(delayMs, run) {
      const timer = setTimeout(run, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
    pass: (ms = 0) => vi.advanceTimersByTimeAsync(ms),
  };
}
