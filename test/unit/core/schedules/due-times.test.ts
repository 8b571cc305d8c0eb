// When schedules are due, also where clocks are changed.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { ScheduleTiming } from "#core/model/index";
import { findCronProblem, firstDueTimeAfter, lastDueTimeUpTo } from "#core/schedules/index";
import clockChanges from "./clock-changes.json" with { type: "json" };

const MINUTE_MS = 60_000;

/**
 * Zone, expression, start, and the minutes to each due time (`3x20`: three times 20), over the days
 * on which clocks change. Made with CronSim 2.9 (Python), which does as the cron of Debian does.
 */
describe("over a change of clocks, due times are those of another library", () => {
  test.each(clockChanges as [string, string, string, string][])("%s: %s from %s", (...row) => {
    const [zone, expression, from, gaps] = row;
    const timing = { kind: "cron", expression, zone } as const;
    const found: number[] = [];
    const expected = gaps.split(" ").flatMap((gap) => {
      const [count, minutes] = gap.includes("x") ? gap.split("x") : ["1", gap];
      return Array<number>(Number(count)).fill(Number(minutes));
    });
    let timeMs = Date.parse(from);
    for (const _ of expected) {
      const nextMs = firstDueTimeAfter(timing, timeMs) ?? Number.NaN;
      found.push((nextMs - timeMs) / MINUTE_MS);
      timeMs = nextMs;
    }
    expect(found).toEqual(expected);
  });
});

const SOME_MS = Date.parse("2027-03-20T00:00:00Z");
const TIMINGS: readonly ScheduleTiming[] = [
  { kind: "cron", expression: "*/7 * * * * *", zone: "Europe/Berlin" },
  { kind: "cron", expression: "30 2 * * SUN", zone: "Europe/Berlin" },
  { kind: "cron", expression: "0 0 L * *", zone: "Asia/Kathmandu" },
  { kind: "cron", expression: "0 2,14 */3 * MON-FRI", zone: "Europe/Berlin" },
  { kind: "interval", everyMs: 90_000, offsetMs: 17 },
  { kind: "dates", timesMs: [SOME_MS, SOME_MS + 1, SOME_MS + 5_000_000] },
];

test.each(TIMINGS)(
  "the last due time up to the next one is the next one: $kind",
  async (timing) => {
    const time = fc.integer({ min: SOME_MS - 10_000_000, max: SOME_MS + 2_000_000_000 });
    await fc.assert(
      fc.property(time, (timeMs) => {
        const nextMs = firstDueTimeAfter(timing, timeMs);
        if (nextMs === undefined) return;
        expect(nextMs).toBeGreaterThan(timeMs);
        expect(lastDueTimeUpTo(timing, nextMs)).toBe(nextMs);
        expect(lastDueTimeUpTo(timing, nextMs - 1) ?? 0).toBeLessThanOrEqual(timeMs);
      }),
      { numRuns: 200 },
    );
  },
);

test("an expression with a year at the end, stored by an earlier build, means what it says", () => {
  const dueOf = (expression: string) =>
    new Date(
      firstDueTimeAfter({ kind: "cron", expression, zone: "UTC" }, SOME_MS) ?? 0,
    ).toISOString();
  expect(dueOf("0 10 * * ? *")).toBe("2027-03-20T10:00:00.000Z");
  expect(dueOf("0 12 1 * ? *")).toBe("2027-04-01T12:00:00.000Z");
  expect(dueOf("0 12 ? * 2 2028")).toBe("2028-01-03T12:00:00.000Z");
});

test.each([
  ["0 10 * * ? *", 'write "0 10 * * ?"'],
  ["cron(0 10 ? * 6L *)", 'write "0 10 ? * FRIL"'],
  ["0 10 ? * 2-6 *", 'write "0 10 ? * MON-FRI"'],
  ["0 10 ? * 2#1 2028", 'write "0 0 10 ? * MON#1 2028"'],
  ["0 10 * ? *", 'write "*"'],
  ["0 ? * * * *", 'write "*"'],
  ["0 10 ? * MON", undefined],
  ["0 0 10 * * ?", undefined],
  ["0 0 10 * * ? 2028", undefined],
])("what could mean something else is refused: %s", (expression, words) => {
  const problem = findCronProblem(expression);
  if (words === undefined) expect(problem).toBeUndefined();
  else expect(problem).toContain(words);
});

test("a date that no calendar has is never due", () => {
  const timing = { kind: "cron", expression: "0 0 30 2 *", zone: "UTC" } as const;
  expect(firstDueTimeAfter(timing, SOME_MS)).toBeUndefined();
});
