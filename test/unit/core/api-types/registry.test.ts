import { expect, test } from "vitest";
import { formatScheduleChanges } from "#core/api-types/registry";

test("each schedule that differed from its declaration gets a line", () => {
  const lines = formatScheduleChanges([
    { name: "a", change: "kept", reason: "it is paused" },
    { name: "b", change: "unchanged" },
    { name: "c", change: "created" },
    { name: "d", change: "changed", fields: ["cron"] },
  ]);

  expect(lines).toEqual([
    "The schedule a does not follow this code: it is paused",
    "The schedule c is created",
    "The schedule d is changed: cron",
  ]);
});
