import { expect, test } from "vitest";
import { CallBatches } from "#runtime/invoker/transport/workers/call-batches";

const USUAL = { made: 50, withinMs: 1_000, durations: [250], open: 100, workers: 1 };

test.each<[Partial<typeof USUAL>, number]>([
  [{}, 128],
  [{ made: 49 }, 1],
  [{ withinMs: 999 }, 1],
  [{ withinMs: 1_001 }, 1],
  [{ durations: [] }, 1],
  [{ durations: [500] }, 32],
  [{ durations: [3_000] }, 1],
  [{ durations: [200, 1_200] }, 128],
  [{ durations: [100, 60_000] }, 133],
  [{ workers: 2 }, 50],
  [{ workers: 3 }, 33],
  [{ workers: 50 }, 8],
])("50 calls of 250 ms in a second, but with %j, lead to batches of %i", (changes, size) => {
  const { made, withinMs, durations, open, workers } = { ...USUAL, ...changes };
  const batches = new CallBatches<string>();
  batches.begin("earlier", 1, 0);
  batches.size(1, 1, 5_000);
  batches.begin("choice", made, 5_000);
  for (let count = 1; count < made; count++) batches.current(5_000);
  for (const durationMs of durations) batches.noteDuration(durationMs);

  expect(batches.size(open, workers, 5_000 + withinMs)).toBe(size);
});

test.each([
  [3, [0, 0, 0]],
  [9, [0, 49, 50]],
])("a batch of %i takes two of the calls at %j ms", (size, times) => {
  const batches = new CallBatches<string>();

  batches.begin("a", size, 100);

  expect(times.map((atMs) => batches.current(100 + atMs))).toEqual(["a", "a", undefined]);
});
