// What is printed of a schedule can be sent back, whatever its input is.
import { expect, test } from "vitest";
import { toScheduleDefinitionJson } from "#api/admin/schedules/print-schedule";
import { parseScheduleBody } from "#api/admin/schedules/read-schedule";
import { scheduleSchema } from "#api/admin/schedules/schedule-body";

const CONTEXT = { schema: undefined, nowMs: Date.parse("2027-01-01T00:00:00Z") };
const JSON_TYPE = { "Content-Type": "application/json" };

test.each([
  { body: "hello", headers: JSON_TYPE },
  { body: "", headers: JSON_TYPE },
  { headers: { ...JSON_TYPE, a: "b" } },
  { body: '{"a":1}', headers: JSON_TYPE },
  { json: { a: 1 }, due_member: "due" },
  { json: "text" },
  { body: "text" },
])("%o", (input) => {
  const read = parseScheduleBody(
    { name: "a", call: "S/run", cron: "0 9 * * *", ...input },
    CONTEXT,
  );
  expect(parseScheduleBody(toScheduleDefinitionJson(read), CONTEXT)).toEqual(read);
});

test.each([".", "..", "a\nb"])("a schedule cannot be called %j", (name) => {
  expect(scheduleSchema.safeParse({ name, call: "S/run" }).success).toBe(false);
});

test.each(["...", ".a", "a/../b", " "])("a schedule can be called %j", (name) => {
  expect(scheduleSchema.safeParse({ name, call: "S/run" }).success).toBe(true);
});

test.each(["2027-02-29T09:00:00", "2027-02-29T09:00:00Z", "2027-04-31T09:00+02:00"])(
  "%s is no time, and does not become one of the next month",
  (time) => {
    expect(() => parseScheduleBody({ name: "a", call: "S/run", at: [time] }, CONTEXT)).toThrow(
      "no time",
    );
  },
);

test.each([
  ["2028-02-29T23:30:00-02:00", Date.UTC(2028, 2, 1, 1, 30)],
  ["2027-01-31T24:00:00Z", Date.UTC(2027, 1, 1)],
])("%s is a time", (time, timeMs) => {
  const { timing } = parseScheduleBody({ name: "a", call: "S/run", at: [time] }, CONTEXT);
  expect(timing).toMatchObject({ timesMs: [timeMs] });
});
