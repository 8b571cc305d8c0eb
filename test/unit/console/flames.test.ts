import { expect, test } from "vitest";
import { busyIntervalsOf, layOutFlames } from "#console/model/flames";
import type { Step } from "#console/model/step";

function step(name: string, startMs: number, endMs?: number, calledId?: string): Step {
  const nothing = { input: undefined, result: undefined, failure: undefined, wakeAtMs: undefined };
  const works = calledId === undefined;
  return { index: 0, kind: "run", name, startMs, endMs, works, calledId, ...nothing };
}

test("steps of a call are below it, and what happens at the same time is below that", () => {
  const steps = [step("first", 0, 5), step("call", 5, 30, "a"), step("beside", 10, 20)];
  const called = new Map([["a", [step("inner", 6, 10), step("sent", 10, 10, "b")]]]);
  called.set("b", [step("late", 50)]);

  const flames = layOutFlames("top", steps, called, 60);

  expect(flames.map(({ step: { name }, row, endMs }) => [name, row, endMs])).toEqual([
    ["first", 0, 5],
    ["call", 0, 60],
    ["inner", 1, 10],
    ["sent", 1, 60],
    ["late", 2, 60],
    ["beside", 3, 20],
  ]);
  expect(flames.map(({ parent }) => parent)).toEqual([-1, -1, 1, 1, 3, -1]);
});

test("work without a pause that could be seen is one stretch", () => {
  const steps = [step("a", 0, 100), step("b", 101, 200), step("c", 900, 1_000)];
  const flames = layOutFlames("top", steps, new Map(), 1_000);
  expect(busyIntervalsOf(flames, 0, 1_000)).toMatchObject([
    { works: false },
    { startMs: 0, endMs: 200 },
    { startMs: 900, endMs: 1_000 },
  ]);
});
