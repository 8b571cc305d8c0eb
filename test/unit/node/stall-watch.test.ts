import { expect, test } from "vitest";
import { StallWatch } from "#node/deployments/stall-watch";

test.each([
  [[], true, 9_000, false],
  [[0], true, 1_800, false],
  [[0], true, 1_801, true],
  [[0], false, 1_801, false],
  [[9_000, 10_800], true, 10_800, false],
  [[0, 2_000, 3_500, 5_000, 6_500], true, 6_999, true],
  [[0, 2_000, 3_500, 5_000, 6_500], true, 7_000, false],
])("after ticks at %j, with peers: %s, at %i a node has stalled: %s", (ticks, peers, atMs, has) => {
  let nowMs = 0;
  const watch = new StallWatch({ nowMs: () => 0, monotonicMs: () => nowMs });
  for (nowMs of ticks) watch.tick(peers);

  nowMs = atMs;

  expect(watch.hasStalled()).toBe(has);
});
