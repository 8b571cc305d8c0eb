// Method: time is virtual. Each step computes for 6 ms, and calls keep the loop busy for a share.
import { expect, test } from "vitest";
import { BackgroundThrottle } from "#runtime/partition/leadership/background-pace";

const STEP_MS = 6;

/** Returns the share of a second that one partition's steps get. */
async function shareBeside(callsShare: number): Promise<number> {
  let [nowMs, idleMs, steps] = [0, 0, 0];
  const timers = new Set<{ atMs: number; run(): void }>();
  const after = (delayMs: number, run: () => void) => {
    const timer = { atMs: nowMs + delayMs, run };
    timers.add(timer);
    return { cancel: () => void timers.delete(timer) };
  };
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs, idleMs: () => idleMs };
  const throttle = new BackgroundThrottle({ clock, scheduler: { after } });
  const { signal } = new AbortController();
  const step = async () => {
    nowMs += STEP_MS;
    steps++;
  };
  void (async () => {
    while (nowMs < 1_000) await throttle.run(step, signal);
  })();
  while (nowMs < 1_000) {
    await new Promise(setImmediate);
    const [first] = [...timers].sort((left, right) => left.atMs - right.atMs);
    if (first === undefined) break;
    const waitMs = Math.max(0, first.atMs - nowMs);
    [nowMs, idleMs] = [nowMs + waitMs, idleMs + waitMs * (1 - callsShare)];
    timers.delete(first);
    first.run();
  }
  return (steps * STEP_MS) / nowMs;
}

test("background work takes the time that calls leave, and advances under full load", async () => {
  const [idle, saturated] = [await shareBeside(0), await shareBeside(1)];

  expect(idle).toBeGreaterThan(0.6);
  expect(idle).toBeLessThan(0.85);
  expect(saturated).toBeGreaterThan(0.05);
  expect(saturated).toBeLessThan(0.35);
});
