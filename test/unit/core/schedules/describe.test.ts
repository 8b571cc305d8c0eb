// What is said of a schedule in a sentence.
import { expect, test } from "vitest";
import type { ScheduleStatus } from "#core/model/index";
import { describeActivity, describeIdleReason, describeSchedule } from "#core/schedules/index";
import { schedule } from "#fixtures/partition-commands";

const REST = {
  definition: schedule("report"),
  pause: undefined,
  next: { dueMs: 60_000, wakeMs: 60_000 },
  backfill: undefined,
  running: [],
  waiting: [],
  failuresInRow: 0,
  results: [],
};
const run = { dueMs: 0, cause: "time", number: 1, startedAtMs: 0 };
const backfill = { dueMs: 0, wakeMs: 0, endMs: 0, everyMs: 0, later: [] };

test.each([
  [{}, "next at 1970-01-01T00:01:00Z"],
  [{ next: undefined }, "over: nothing is due any more"],
  [
    { failuresInRow: 2, results: [{ outcome: "failed", reason: "[500] no" }] },
    "2 failures in a row: [500] no, next at 1970-01-01T00:01:00Z",
  ],
  [
    { pause: { atMs: 1_234, reason: "operator" }, running: [run], backfill },
    "paused since 1970-01-01T00:00:01Z, 1 call under way, calls for the past wait as well",
  ],
])("%o", (change, sentence) => {
  expect(describeSchedule({ ...REST, ...change } as unknown as ScheduleStatus)).toBe(sentence);
});

const failed = { failuresInRow: 2, results: [{ outcome: "failed", reason: "[500] no" }] };

test.each([
  [failed, undefined],
  [{ next: undefined }, "over"],
  [{ next: undefined, running: [run] }, "1 call under way"],
  [{ ...failed, next: undefined }, "2 failures in a row"],
  [{ ...failed, pause: { atMs: 0, reason: "failures" } }, "paused after 2 failures in a row"],
  [{ pause: { atMs: 0, reason: "operator" } }, "paused since 1970-01-01T00:00:00Z"],
])("the reason why no call is due: %o", (change, reason) => {
  expect(describeIdleReason({ ...REST, ...change } as unknown as ScheduleStatus)).toBe(reason);
});

test.each([
  [{}, undefined],
  [failed, "2 failures in a row: [500] no"],
  [{ next: undefined }, "over: nothing is due any more"],
])("the sentence without the next due time: %o", (change, activity) => {
  expect(describeActivity({ ...REST, ...change } as unknown as ScheduleStatus)).toBe(activity);
});
