import { expect, test } from "vitest";
import { delayAlignedToSecondMs } from "#base/next-second";

test.each([
  [0, 1_000, 1_000],
  [400, 1_000, 1_000],
  [600, 1_000, 2_000],
  [999.5, 1_000, 2_000],
  [100, 4_000, 4_000],
  [700, 5_000, 6_000],
  [700, 300, 1_000],
])("at %s ms, a pause of %s ms ends at %s ms", (nowMs, pauseMs, endMs) => {
  expect(Math.floor(nowMs + delayAlignedToSecondMs(nowMs, pauseMs))).toBe(endMs);
});
