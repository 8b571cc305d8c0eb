import { expect, test } from "vitest";
import { drainedUpToMs } from "#api/admin/schedules/drained";
import type { ScheduleStatus } from "#core/model/index";

const definition = { endMs: 10, call: { headers: [["x-drained-for-deploy", "true"]] } };
const DRAINED = { definition, next: undefined, running: [], waiting: [], results: [] };
const late = { dueMs: 20, cause: "time" };

test.for<[string, object, number | undefined]>([
  ["its end", {}, 10],
  ["a later call that runs", { running: [late] }, 20],
  ["a later time that waits", { waiting: [late] }, 20],
  ["the last of its skipped times", { results: [{ ...late, untilMs: 30 }] }, 30],
  ["its end despite a trigger", { results: [{ ...late, cause: "trigger" }] }, 10],
  ["no known time while it is due", { next: late }, undefined],
])("a drained schedule has got to %s", ([, change, expected]) => {
  expect(drainedUpToMs({ ...DRAINED, ...change } as unknown as ScheduleStatus)).toBe(expected);
});
