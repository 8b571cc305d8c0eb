import { expect, test } from "vitest";
import { LoadBalancerDetector } from "#api/ingress/probe-watch";

test.each([
  ["a load balancer that asks every 2 s", [0, 2_000, 4_000], 5_000, true],
  ["one that asks every 30 s", [0, 30_000, 60_000], 80_000, true],
  ["one that has stopped asking", [0, 2_000, 4_000], 60_000, false],
  [
    "a script that waits for the start",
    Array.from({ length: 100 }, (_, i) => i * 50),
    5_000,
    false,
  ],
  ["nothing", [], 1_000, false],
])("%s", (_, questions, nowMs, isWatched) => {
  const watch = new LoadBalancerDetector();
  for (const atMs of questions) watch.note(atMs);

  expect(watch.isWatched(nowMs)).toBe(isWatched);
});
