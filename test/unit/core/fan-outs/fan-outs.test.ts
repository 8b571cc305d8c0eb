import { expect, test } from "vitest";
import {
  countItems,
  countsAtStartOf,
  describeCounts,
  findParallelSteps,
  type StepOutline,
  startsFanOut,
  withoutCounts,
} from "#core/fan-outs/fan-outs";
import { stub } from "../../stub.ts";

const step = (index: number, more = {}) =>
  stub<StepOutline>({ index, kind: "run", name: `save o-${index}`, ...more });
const steps = (length: number, more: (at: number) => object) =>
  Array.from({ length }, (_, at) => step(at, more(at)));
const called = { service: "Task", handler: "fanOut" };
const PART = { kind: "call", called, callName: "fan-out: 2 of 3 done, 1 failed" };

test.each([
  [{}, ["save …"]],
  [{ kind: "call", called }, ["Task / fanOut"]],
  [{ kind: "send", called }, []],
  [{ kind: "call" }, []],
  [{ kind: "call", called: { service: "stet.streams" } }, []],
  [PART, []],
])("twenty open steps with %j are the fan-outs %j", (more, names) => {
  expect(findParallelSteps(steps(20, () => more)).map(({ name }) => name)).toEqual(names);
});

test.each([
  [7, 0],
  [8, 1],
])("21 steps, of which the first ends at entry %i, are %i fan-outs", (endIndex, count) => {
  const all = steps(21, (at) => ({ endMs: 1, endIndex: at === 0 ? endIndex : undefined }));

  expect(findParallelSteps(all)).toHaveLength(count);
});

test("a series that has ended does not go on after another step", () => {
  const all = steps(41, (at) =>
    at === 20 ? { kind: "sleep" } : { endMs: 1, endIndex: at < 20 ? 20 : 50 },
  );

  expect(findParallelSteps(all).map(({ items }) => items.length)).toEqual([20, 20]);
});

test("only a call of fanOut has counts in its name", () => {
  expect(countsAtStartOf(step(0, PART))).toEqual({ total: 3, done: 2, failed: 1 });
  expect(countsAtStartOf(step(0, { ...PART, called: undefined }))).toBeUndefined();
  expect(withoutCounts(PART.callName)).toBe("fan-out");
});

test.each([
  [undefined, true, PART],
  [{ ...called, handler: "item" }, true, PART],
  [{ ...called, service: "Other" }, true, PART],
  [called, false, PART],
  [undefined, false, {}],
])("a step of %j starts a fan-out: %s", (caller, starts, more) => {
  expect(startsFanOut(step(0, more), caller)).toBe(starts);
});

test("counts name failed items only if there are any", () => {
  const counts = countItems([step(0), step(1, { endMs: 1 }), step(2, { endMs: 1, failure: "" })]);

  expect(describeCounts(counts)).toEqual(["2 of 3 done", "1 failed"]);
  expect(describeCounts({ total: 1_000, done: 5, failed: 0 })).toEqual(["5 of 1,000 done"]);
});
