import { expect, test } from "vitest";
import type { Step } from "#console/model/step";
import { stepAtStripPoint } from "#console/model/strip-rows";

const step = (index: number, startMs: number, endMs: number | undefined) =>
  ({ index, startMs, endMs }) as Step;
/** A long one, and short ones in all lanes. */
const STEPS = [
  step(0, 0, 1_000),
  ...[1, 2, 3, 4, 5, 6].map((at) => step(at, at * 1_100, at * 1_100)),
];

test.each([
  ["anywhere on a long bar", 900, 0, 0],
  ["on a bar beside a long one", 1_101, 1, 1],
  ["beside a thin bar", 3_290, 3, 3],
  ["where no bar is", 700, 4, 0],
  ["behind the last bar", 9_000, 2, 6],
])("a click %s means what is there", (_, atMs, row, found) => {
  expect(stepAtStripPoint(STEPS, { atMs, row, reachMs: 20 })?.index).toBe(found);
});

test("a step without an end goes on", () => {
  expect(
    stepAtStripPoint([...STEPS, step(7, 7_000, undefined)], { atMs: 9_000, row: 1, reachMs: 20 })
      ?.index,
  ).toBe(7);
});
