import { expect, test } from "vitest";
import { Probation } from "../../../../cluster/fitness/probation.ts";

const MINUTE_MS = 60_000;

test("a probation doubles up to its limit, and is short again after a long calm", () => {
  const probation = new Probation();
  let nowMs = 0;
  const serveMinutes = (): number => {
    const startMs = nowMs;
    probation.noteFault(nowMs);
    while (!probation.isServed(nowMs)) nowMs += 1_000;
    probation.end();
    return (nowMs - startMs) / MINUTE_MS;
  };

  expect(Array.from({ length: 7 }, serveMinutes)).toEqual([0.5, 1, 2, 4, 8, 16, 16]);
  nowMs += 60 * MINUTE_MS;
  expect(serveMinutes()).toBe(0.5);
});

test("a fault during a probation starts it over, with the same length", () => {
  const probation = new Probation();
  expect([probation.isActive, probation.isServed(0)]).toEqual([false, false]);

  probation.noteFault(0);
  probation.noteFault(10_000);

  expect([39_999, 40_000].map((ms) => probation.isServed(ms))).toEqual([false, true]);
});

test.each([
  [60 * MINUTE_MS - 1, false],
  [60 * MINUTE_MS, true],
])("a fault %i ms after the last counts as a first one: %s", (afterMs, isFirst) => {
  const probation = new Probation();
  probation.noteFault(5);
  probation.end();

  probation.noteFault(5 + afterMs);

  expect(probation.isServed(5 + afterMs + 30_000)).toBe(isFirst);
});
