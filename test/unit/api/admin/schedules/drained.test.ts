import { expect, test } from "vitest";
import { continuationMsOf, drainedUpToMs } from "#api/admin/schedules/drained";
import type { ScheduleStatus } from "#core/model/index";
import { stub } from "../../../stub.ts";

const drainedBefore = (first: string) => ({
  endMs: 10,
  call: { headers: [["x-drained-for-deploy", first]] },
});
const definition = drainedBefore(new Date(11).toISOString());
const DRAINED = { definition, modifiedAtMs: 15, running: [], waiting: [], results: [] };
const late = { dueMs: 20, cause: "time" };

test.for<[string, object, number | undefined]>([
  ["its end", {}, 10],
  ["its drain if it was due later", { definition: drainedBefore("2027-01-01T00:00:00Z") }, 15],
  ["no known time if the header has none", { definition: drainedBefore("") }, undefined],
  ["a later call that runs", { running: [late] }, 20],
  ["a later time that waits", { waiting: [late] }, 20],
  ["the last of its skipped times", { results: [{ ...late, untilMs: 30 }] }, 30],
  ["its end despite a trigger", { results: [{ ...late, cause: "trigger" }] }, 10],
  ["no known time while it is due", { next: late }, undefined],
])("a drained schedule has got to %s", ([, change, expected]) => {
  expect(drainedUpToMs({ ...DRAINED, ...change } as unknown as ScheduleStatus)).toBe(expected);
});

test.for<[string, object, string, number | undefined]>([
  ["is drained continues at its end", {}, "0 * * * *", 10],
  ["is drained and gets other times continues at the drain", {}, "5 * * * *", 15],
  ["is not drained and gets other times starts now", { next: late }, "5 * * * *", undefined],
])("a schedule that %s", ([, change, cron, expected]) => {
  const hourly = { ...definition, timing: { cron: "0 * * * *" } };
  const stored = { ...DRAINED, definition: hourly, ...change };

  expect(continuationMsOf(stub({ declared: { timing: { cron } }, stored }), [])).toBe(expected);
});
