// What a schedule does at a moment: on time, late, after a long silence, and for the past.
import { describe, expect, test } from "vitest";
import {
  type ScheduleBackfill,
  type ScheduleDefinition,
  type ScheduleStatus,
  scheduleWakeTimeOf,
} from "#core/model/index";
import {
  computeWakeUpPlan,
  dueTimeRangeBetween,
  nextDueOf,
  planBackfill,
} from "#core/schedules/index";
import { schedule } from "#fixtures/partition-commands";

const MINUTE_MS = 60_000;
const START_MS = 10_000 * MINUTE_MS;
const LATE_MS = START_MS + 2.5 * MINUTE_MS;

function statusOf(change: Partial<ScheduleDefinition>): ScheduleStatus {
  const definition = schedule("report", change);
  const next = nextDueOf(definition, START_MS);
  return {
    definition,
    next,
    backfill: undefined,
    running: [],
    waiting: [],
  } as unknown as ScheduleStatus;
}

/** What happens when nobody could act for some minutes: minutes of due times from the start on. */
function planAfter(minutes: number, change: Partial<ScheduleDefinition>) {
  const plan = computeWakeUpPlan(statusOf(change), START_MS + minutes * MINUTE_MS, true);
  const minuteOf = (timeMs: number | undefined) => timeMs && (timeMs - START_MS) / MINUTE_MS;
  return {
    fired: plan.firings.map(({ dueMs }) => minuteOf(dueMs)),
    missed: plan.missed && [minuteOf(plan.missed.dueMs), minuteOf(plan.missed.untilMs)],
    next: minuteOf(plan.next?.dueMs),
  };
}

describe("a due time", () => {
  test("is acted on when it has come, and up to a minute later, whatever the rule", () => {
    for (const catchUp of ["none", "last", "all"] as const) {
      expect(planAfter(0.5, { catchUp })).toEqual({ fired: [], missed: undefined, next: 1 });
      expect(planAfter(1, { catchUp })).toEqual({ fired: [1], missed: undefined, next: 2 });
      expect(planAfter(2, { catchUp })).toEqual({ fired: [1], missed: undefined, next: 2 });
    }
  });

  test("that was missed is left out, or made up for, as the rule says", () => {
    const window = { catchUpWindowMs: 2 * MINUTE_MS };
    expect(planAfter(4.5, { catchUp: "none" })).toEqual({ fired: [], missed: [1, 4], next: 5 });
    expect(planAfter(4.5, { catchUp: "last" })).toEqual({ fired: [4], missed: [1, 3], next: 5 });
    expect(planAfter(4.5, { catchUp: "all", ...window })).toEqual({
      fired: [],
      missed: [1, 2],
      next: 3,
    });
  });

  test("is neither before the start nor after the end", () => {
    const [startMs, endMs] = [START_MS + 3 * MINUTE_MS, START_MS + 4 * MINUTE_MS];
    const status = statusOf({ startMs, endMs });
    expect(status.next?.dueMs).toBe(startMs);
    const second = computeWakeUpPlan(status, startMs, true).next;
    expect(second?.dueMs).toBe(endMs);
    expect(computeWakeUpPlan({ ...status, next: second }, endMs, true).next).toBeUndefined();
  });

  test("is delayed by a jitter that is its own, and the same each time", () => {
    const jitterMs = 30_000;
    const delays = Array.from({ length: 50 }, (_, minute) => {
      const next = nextDueOf(schedule("report", { jitterMs }), START_MS + minute * MINUTE_MS);
      expect(next).toEqual(
        nextDueOf(schedule("report", { jitterMs }), START_MS + minute * MINUTE_MS),
      );
      return (next?.wakeMs ?? 0) - (next?.dueMs ?? 0);
    });
    expect(Math.min(...delays)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...delays)).toBeLessThanOrEqual(jitterMs);
    expect(new Set(delays).size).toBeGreaterThan(40);
  });
});

describe("with catch-up all, due times that were missed", () => {
  /** Minutes that are called for when a node comes back after some, with a call at a time. */
  function catchUp(
    minutes: number,
    change: Partial<ScheduleDefinition>,
    backfill?: ScheduleBackfill,
  ) {
    let nowMs = START_MS + minutes * MINUTE_MS;
    const before = { ...statusOf({ catchUp: "all", ...change }), backfill };
    let status = { ...before, dueCallCount: 0, waiting: [] };
    const fired: number[] = [];
    while ((status.next?.wakeMs ?? nowMs) <= nowMs || status.backfill !== undefined) {
      const wakeMs = scheduleWakeTimeOf(status as ScheduleStatus) ?? 0;
      nowMs = Math.max(nowMs, wakeMs);
      const { firings, next, backfill } = computeWakeUpPlan(status as ScheduleStatus, nowMs, true);
      // Else no other timer is set.
      expect(scheduleWakeTimeOf({ ...status, next, backfill })).not.toBe(wakeMs);
      expect(firings.length).toBeLessThanOrEqual(1);
      fired.push(...firings.map(({ dueMs }) => (dueMs - START_MS) / MINUTE_MS));
      const counted = firings.filter(({ cause }) => cause === "time").length;
      const dueCallCount = status.dueCallCount + counted;
      status = { ...status, next, backfill, dueCallCount };
    }
    return { fired, next: status.next && (status.next.dueMs - START_MS) / MINUTE_MS };
  }

  test("are called for one after the other, like those of a backfill", () => {
    expect(catchUp(4.5, {})).toEqual({ fired: [1, 2, 3, 4], next: 5 });
    expect(planAfter(4.5, { catchUp: "all" })).toEqual({ fired: [], missed: undefined, next: 5 });
  });

  test("are no more than the schedule may make", () => {
    expect(catchUp(4.5, { callsMax: 3 }).fired).toEqual([1, 2, 3]);
  });

  test("come after a backfill that is under way, without the times between", () => {
    const backfill = {
      dueMs: START_MS - 9 * MINUTE_MS,
      wakeMs: 0,
      endMs: START_MS - 8 * MINUTE_MS,
    };
    const under = { ...backfill, everyMs: 10, later: [] };
    expect(catchUp(2.5, {}, under).fired).toEqual([-9, -8, 1, 2]);
    // Nodes of the build before know only one range.
    const plan = computeWakeUpPlan(
      { ...statusOf({ catchUp: "all" }), backfill: under },
      LATE_MS,
      false,
    );
    expect(plan.backfill).toMatchObject({ endMs: START_MS + 2 * MINUTE_MS, later: [] });
  });

  test("are those of the calendar that was missed, if the schedule has another one by now", () => {
    const timing = { kind: "interval", everyMs: 1_000, offsetMs: 0 } as const;
    const status = { ...statusOf({ timing }), next: undefined };
    const range = {
      dueMs: START_MS,
      wakeMs: 0,
      endMs: START_MS + MINUTE_MS,
      everyMs: 0,
      later: [],
    };
    const backfill = { ...range, timing: schedule("report").timing };
    const plan = computeWakeUpPlan(
      { ...status, backfill, dueCallCount: 0, waiting: [] },
      LATE_MS,
      true,
    );
    expect(plan.backfill).toMatchObject({ dueMs: START_MS + MINUTE_MS });
  });

  test("outlast a backfill that somebody asks for meanwhile", () => {
    const { backfill } = computeWakeUpPlan(statusOf({ catchUp: "all" }), LATE_MS, true);
    const range = { startMs: START_MS - MINUTE_MS, endMs: START_MS, everyMs: 1 };
    const asked = planBackfill({ ...statusOf({}), backfill }, range, LATE_MS, true);
    const missed = { dueMs: START_MS + MINUTE_MS, untilMs: START_MS + 2 * MINUTE_MS };
    expect(asked).toMatchObject({ dueMs: START_MS - MINUTE_MS, endMs: START_MS, later: [missed] });
    // One that was asked for before is replaced.
    const again = planBackfill({ ...statusOf({}), backfill: asked }, range, LATE_MS, true);
    expect(again).toEqual(asked);
  });
});

test("a backfill acts on each due time of a range, in order and at its pace", () => {
  const range = { startMs: START_MS, endMs: START_MS + 2 * MINUTE_MS, everyMs: 500 };
  let status = { ...statusOf({}), next: undefined } as ScheduleStatus;
  let nowMs = START_MS + 9 * MINUTE_MS;
  status = { ...status, backfill: planBackfill(status, range, nowMs, true) };
  const fired: number[] = [];
  while (status.backfill !== undefined) {
    expect(status.backfill.wakeMs).toBe(nowMs);
    const { firings, backfill } = computeWakeUpPlan(status, nowMs, true);
    fired.push(...firings.map(({ dueMs }) => (dueMs - START_MS) / MINUTE_MS));
    status = { ...status, backfill };
    nowMs += 500;
  }
  expect(fired).toEqual([0, 1, 2]);
});

test("times between two moments are those that were due after the first", () => {
  const of = (fromMinute: number, toMinute: number) =>
    dueTimeRangeBetween(
      schedule("report", { endMs: START_MS + 9 * MINUTE_MS }),
      START_MS + fromMinute * MINUTE_MS,
      START_MS + toMinute * MINUTE_MS,
    );
  const between = { dueMs: START_MS + 2 * MINUTE_MS, untilMs: START_MS + 4 * MINUTE_MS };
  expect(of(1, 4.5)).toEqual(between);
  expect(of(1.2, 1.8)).toBeUndefined();
  expect(of(8, 20)?.untilMs).toBe(START_MS + 9 * MINUTE_MS);
  expect(of(9, 20)).toBeUndefined();
});
