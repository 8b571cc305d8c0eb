import { expect, test } from "vitest";
import { StallWatch } from "#node/deployments/stall-watch";

test.each([
  [[], true, 9_000, false],
  [[0], true, 1_100, false],
  [[0], true, 1_101, true],
  [[0], false, 1_101, false],
  [[9_000, 10_100], true, 10_100, false],
  [[0, 2_000, 3_000, 4_000, 5_000, 6_000], true, 6_999, true],
  [[0, 2_000, 3_000, 4_000, 5_000, 6_000], true, 7_000, false],
])("after ticks at %j, with peers: %s, at %i a node has stalled: %s", (ticks, peers, atMs, has) => {
  let nowMs = 0;
  const watch = new StallWatch({ nowMs: () => 0, monotonicMs: () => nowMs });
  for (nowMs of ticks) watch.tick(peers);

  nowMs = atMs;

  expect(watch.hasStalled()).toBe(has);
});

test("a busy node whose tick is late has not stalled", () => {
  let nowMs = 0;
  const watch = new StallWatch({ nowMs: () => 0, monotonicMs: () => nowMs });
  watch.tick(true);

  for (nowMs of [900, 1_800, 2_700]) expect(watch.hasStalled()).toBe(false);
});

test("a node without peers has no successor to fear", () => {
  let nowMs = 0;
  const watch = new StallWatch({ nowMs: () => 0, monotonicMs: () => nowMs });

  for (nowMs of [0, 9_000]) expect(watch.hasStalled()).toBe(false);
});

test("each stall counts once, also before the next tick", () => {
  let nowMs = 0;
  const watch = new StallWatch({ nowMs: () => 0, monotonicMs: () => nowMs });
  watch.tick(true);

  const counts = [];
  for (nowMs of [1_000, 3_000, 3_001, 5_000]) counts.push(watch.count());

  expect(counts).toEqual([0, 1, 1, 2]);
});
