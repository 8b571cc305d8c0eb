import { expect, test } from "vitest";
import { GuardedClock } from "#node/clock/guarded-clock";

const START_MS = 1_800_000_000_000;
const WEEK_MS = 7 * 86_400_000;

test.each([0, 0.1, 0.5, 0.9].flatMap((at) => [WEEK_MS, -WEEK_MS].map((jump) => [at, jump])))(
  "a clock that was confirmed at %d ms, and has jumped by %d, is never early",
  (confirmedMs, jumpMs) => {
    let [monotonicMs, skewMs] = [confirmedMs, 0];
    const trueMs = () => Math.floor(START_MS + monotonicMs);
    const wall = { nowMs: () => trueMs() + skewMs, monotonicMs: () => monotonicMs };
    const clock = new GuardedClock(wall, () => ({ machineCount: 3, readings: [] }), true);
    skewMs = jumpMs;

    const lateMs = Array.from({ length: 20 }, () => {
      monotonicMs += 300.13;
      return trueMs() - clock.nowMs();
    });

    expect(lateMs.filter((ms) => ms !== 0 && ms !== 1)).toEqual([]);
  },
);
