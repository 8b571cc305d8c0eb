import { expect, test } from "vitest";
import { compareSteps, splitAroundDifference } from "#console/model/compare-steps";
import type { Step } from "#console/model/step";

const step = (name: string, text = "1"): Step => ({
  index: 0,
  kind: "run",
  name,
  startMs: 0,
  endMs: 0,
  works: true,
  input: undefined,
  result: { text, byteCount: text.length, isWhole: true },
  failure: undefined,
  calledId: undefined,
  wakeAtMs: undefined,
});

const print = (left: readonly Step[], right: readonly Step[]) =>
  compareSteps(left, right).map(({ left: one, right: other, isSame }) => {
    return `${one?.name ?? "-"} ${other?.name ?? "-"}${isSame ? "" : " !"}`;
  });

test("steps are aligned by name, and other results are differences", () => {
  expect(print([step("a"), step("b", "2")], [step("a"), step("b", "3")])).toEqual(["a a", "b b !"]);
});

test("a step that one run lacks does not shift the rest", () => {
  const all = [step("a"), step("b"), step("c"), step("d")];

  expect(print(all, [step("a"), step("c"), step("d")])).toEqual(["a a", "b - !", "c c", "d d"]);
  expect(print([step("a"), step("d")], all)).toEqual(["a a", "- b !", "- c !", "d d"]);
});

test("a run that has not come so far ends earlier", () => {
  expect(print([step("a")], [step("a"), step("b")])).toEqual(["a a", "- b !"]);
  expect(print([], [])).toEqual([]);
});

test.each([
  ['{"n":121,"a":1}', '{"n":112,"a":1}', ['{"n":', "121", ',"a":1}']],
  ["[1,1]", "[1]", ["[1", ",1", "]"]],
  ["same", "same", ["same", "", ""]],
])("of %s beside %s, only what differs is marked", (text, other, parts) => {
  expect(splitAroundDifference(text, other)).toEqual(parts);
});
