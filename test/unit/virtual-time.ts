import { onTestFinished, vi } from "vitest";
import type { Clock, Scheduler } from "#base/clock";

interface VirtualTime extends Clock, Scheduler {
  /** Lets time pass. Promises settle after each timer. */
  pass(ms?: number): Promise<unknown>;
  /** Lets time pass before any promise settles. */
  passSync(ms: number): void;
}

/**
 * Returns a clock and scheduler that only the test moves. Call it in a test. The two times start
 * apart, which shows code that mixes them up.
 */
export function virtualTime({ nowMs = 0, monotonicMs = 500_000 } = {}): VirtualTime {
  vi.useFakeTimers({ now: nowMs, toFake: ["Date", "setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  return {
    nowMs: () => Date.now(),
    monotonicMs: () => Date.now() - nowMs + monotonicMs,
    after(delayMs, run) {
      const timer = setTimeout(run, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
    pass: (ms = 0) => vi.advanceTimersByTimeAsync(ms),
    passSync: (ms) => void vi.advanceTimersByTime(ms),
  };
}
