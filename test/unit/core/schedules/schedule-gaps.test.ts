// A schedule under a clock that jumps, with a leader that rewinds it whenever its gaps allow that.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  gapsAfterRewind,
  type ScheduleDefinition,
  type ScheduleStatus,
  scheduleWakeTimeOf,
} from "#core/model/index";
import { computeWakeUpPlan, nextDueInGaps, nextDueOf } from "#core/schedules/index";
import { schedule } from "#fixtures/partition-commands";
import { stub } from "../../stub.ts";

const MINUTE_MS = 60_000;
const START_MS = 10_000 * MINUTE_MS;

/** Each run begins with a jump to a minute, and lasts some. Returns the minutes of all calls. */
function callsDuring(runs: readonly (readonly [number, number])[], change: object) {
  const definition = schedule("report", change as Partial<ScheduleDefinition>);
  const lists = { running: [], waiting: [], results: [], dueCallCount: 0, modifiedAtMs: 0 };
  const next = nextDueOf(definition, START_MS);
  let status = { definition, next, ...lists } as unknown as ScheduleStatus;
  const calls: number[] = [];
  for (const [from, length] of runs) {
    for (let minute = from; minute < from + length; minute++) {
      const nowMs = START_MS + minute * MINUTE_MS;
      const earlier = nextDueInGaps(status, nowMs - 1);
      if (earlier !== undefined && earlier.dueMs < (status.next?.dueMs ?? Infinity))
        status = { ...status, next: earlier, gaps: gapsAfterRewind(status, earlier.dueMs) };
      while ((scheduleWakeTimeOf(status) ?? Infinity) <= nowMs + 100) {
        const { firings, next, backfill, gaps } = computeWakeUpPlan(status, nowMs + 100, true);
        calls.push(...firings.map(({ dueMs }) => (dueMs - START_MS) / MINUTE_MS));
        const modifiedAtMs = Math.max(status.modifiedAtMs, nowMs);
        status = { ...status, next, backfill, gaps, modifiedAtMs };
      }
    }
  }
  return { calls, gaps: status.gaps ?? [] };
}

test("after two jumps ahead, a schedule calls each skipped time once, when it comes", () => {
  const runs = [
    [0, 3],
    [6, 2],
    [12, 2],
    [4, 12],
  ] as const;
  const { calls } = callsDuring(runs, { catchUp: "last" });

  expect(calls).toEqual([1, 2, 6, 7, 12, 13, 4, 5, 8, 9, 10, 11, 14, 15]);
});

test("no sequence of jumps calls a time twice, stops the schedule, or piles up gaps", async () => {
  const runs = fc.array(fc.tuple(fc.nat(200), fc.integer({ min: 1, max: 8 })), { maxLength: 40 });
  const change = fc.record({
    catchUp: fc.constantFrom("none", "last", "all"),
    catchUpWindowMs: fc.constant(3 * MINUTE_MS),
    endMs: fc.constantFrom(undefined, START_MS + 150 * MINUTE_MS),
  });
  await fc.assert(
    fc.property(runs, change, (runs, change) => {
      const { calls, gaps } = callsDuring([...runs, [300, 3]], change);

      expect(new Set(calls).size).toBe(calls.length);
      expect(calls.includes(302)).toBe(change.endMs === undefined);
      if (change.endMs === undefined) expect(gaps.length).toBeLessThanOrEqual(9);
    }),
  );
});

test.each([
  ["calls its gap's last time", 4 * MINUTE_MS - 1, {}, [3], 4],
  ["leaves its gap out once a later time is due", 4 * MINUTE_MS, {}, [], 4],
  ["calls its last time before its end", 9 * MINUTE_MS, { endMs: 2 * MINUTE_MS }, [2], undefined],
])("a schedule that is late in its last gap %s", (_, nowMs, change, minutes, nextMinute) => {
  const status = stub<ScheduleStatus>({
    definition: schedule("report", change),
    next: { dueMs: 0, wakeMs: 0 },
    gaps: [{ dueMs: 0, untilMs: 3 * MINUTE_MS }],
    waiting: [],
    running: [],
  });

  const { firings, next } = computeWakeUpPlan(status, nowMs, true);

  expect(firings.map(({ dueMs }) => dueMs / MINUTE_MS)).toEqual(minutes);
  expect(next && next.dueMs / MINUTE_MS).toBe(nextMinute);
});

test.each([
  [MINUTE_MS, MINUTE_MS],
  [MINUTE_MS + 1, undefined],
])("a gap of the one moment %i has the due time %s", (dueMs, expected) => {
  const gaps = [{ dueMs, untilMs: dueMs }];

  expect(nextDueInGaps(stub({ definition: schedule("report"), gaps }), 0)?.dueMs).toBe(expected);
});

test("a schedule that catches up on all times does so in a gap, which then ends", () => {
  const status = stub<ScheduleStatus>({
    definition: schedule("report", { catchUp: "all" }),
    next: { dueMs: 0, wakeMs: 0 },
    gaps: [{ dueMs: 0, untilMs: 3 * MINUTE_MS }],
    waiting: [],
    running: [],
  });

  expect(computeWakeUpPlan(status, 9 * MINUTE_MS, true)).toMatchObject({
    backfill: { endMs: 3 * MINUTE_MS },
    missed: undefined,
    gaps: undefined,
  });
});
