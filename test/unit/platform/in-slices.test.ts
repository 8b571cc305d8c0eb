import { afterEach, expect, test, vi } from "vitest";
import { countTurns } from "#fixtures/count-turns";
import { filterInSlices, mapInSlices } from "#platform/in-slices";

const ITEMS = Array.from({ length: 12 }, (_, at) => at);

afterEach(() => void vi.restoreAllMocks());

test.for([
  [0, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]],
  [1, [0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 2, 2]],
  [50, ITEMS],
] as const)("items of %i ms each are spread over turns", async ([itemMs, expected]) => {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const turns = countTurns();

  const seen = await mapInSlices(ITEMS, () => {
    nowMs += itemMs;
    return turns();
  });

  expect(seen).toEqual(expected);
});

test("a filter keeps the order", async () => {
  expect(await filterInSlices(ITEMS, (item) => item % 5 === 1)).toEqual([1, 6, 11]);
});
