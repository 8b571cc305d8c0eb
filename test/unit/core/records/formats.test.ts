import { expect, test } from "vitest";
import { formatAllows, NEWEST_FORMAT } from "#core/records/formats";
import { FORMAT_VERSION } from "../../../../cluster/membership/data-directory.ts";

test("finish-upgrade of this build allows everything that it writes", () => {
  expect(NEWEST_FORMAT).toBe(FORMAT_VERSION);
});

test("a cluster with nodes of the first release stores what they read", () => {
  expect(formatAllows(3, "schedules")).toBe(true);
  expect(formatAllows(3, "submissions")).toBe(false);
  expect(formatAllows(2, "schedules")).toBe(false);
});
