import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatRfc3339, TIME_MS_MAX } from "#core/model/index";

test("a time is printed as a calendar prints it", async () => {
  const leapDays = ["2000-02-29", "2024-02-29", "2100-03-01", "1970-01-01"].map((day) => [
    Date.parse(day),
  ]);
  const time = fc.integer({ min: 0, max: TIME_MS_MAX });
  const asCalendar = (timeMs: number) => {
    expect(formatRfc3339(timeMs)).toBe(new Date(timeMs).toISOString());
  };
  await fc.assert(fc.property(time, asCalendar), {
    examples: leapDays as [number][],
    numRuns: 5_000,
  });
});
