import { expect, test } from "vitest";
import { isInFuture } from "#base/clock";

test("a time is in the future if it is more than a minute ahead", () => {
  expect([60_005, 60_006].map((timeMs) => isInFuture(timeMs, 5))).toEqual([false, true]);
});
