import { expect, test } from "vitest";
import { type FigureName, judgeFigures } from "../../faults/old-cluster/figures.ts";

test.each<[FigureName, number, number]>([
  ["restCpu", 3, 5],
  ["callCpu", 1_000, 1_300],
  ["failoverWait", 1, 4],
  ["indexMemory", 200, 500],
])("%s of %d in the empty cluster allows %d in the aged one, and no more", (name, empty, max) => {
  const holds = (aged: number) => judgeFigures({ [name]: empty }, { [name]: aged })[0]?.holds;
  expect([holds(max), holds(max + 0.01)]).toEqual([true, false]);
});

test("a figure without a bound holds if both clusters have it", () => {
  const holds = (aged: object) => judgeFigures({ backup: 1 }, aged).map((each) => each.holds);
  expect(holds({ backup: 1_000 })).toEqual([true]);
  expect(holds({ backup: Number.NaN })).toEqual([false]);
  expect(holds({})).toEqual([false]);
});
