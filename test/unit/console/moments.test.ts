// A run as it was at some moment.
import { expect, test } from "vitest";
import { layOutTimeAxis } from "#console/model/axis";
import { adjacentEventTime, runEventTimes, stateAsOf } from "#console/model/moments";
import type { Step } from "#console/model/step";
import type { StateHistory } from "#core/api-types/views";

test("keys go from the present through all moments to before the first, and back", () => {
  const steps = [
    { startMs: 10, endMs: 10 },
    { startMs: 12, endMs: 30 },
  ] as Step[];
  const moments = runEventTimes(steps, [20]);

  const back = [undefined, 20, 12, 10, 9].map((from) => adjacentEventTime(moments, from, -1));
  const on = [9, 15, 30, undefined].map((from) => adjacentEventTime(moments, from, 1));

  expect([back, on]).toEqual([
    [20, 12, 10, 9, 9],
    [10, 20, undefined, undefined],
  ]);
});

test("a pixel has the time that is drawn there, also behind a fold", () => {
  const stretches = [0, 60_000].map((startMs) => ({ startMs, endMs: startMs + 100, works: true }));
  const axis = layOutTimeAxis(stretches, { width: 460, originMs: 0, folds: true });

  const times = [-5, axis.x(50), axis.x(60_025), 999].map((x) => Math.round(axis.at(x)));

  expect(times).toEqual([0, 50, 60_025, 60_100]);
});

const value = (text: string) => ({ text, bytes: 1, is_text: true, is_whole: true });
const change = (atMs: number, name: string | null, text?: string) => {
  const at = new Date(atMs).toISOString();
  return { invocation: "own", index: 0, at, name, value: text === undefined ? null : value(text) };
};
const HISTORY: StateHistory = {
  as_of: "",
  before: [
    { name: "a", value: value("1"), source: "read", invocation: "own" },
    { name: "b", value: null, source: "unknown", invocation: null },
  ],
  changes: [change(10, "a", "2"), change(20, null), change(30, "b", "3")],
  is_cut: false,
};

test.each([
  [9, ["a read 1 → none", "b unknown none → 3"]],
  [10, ["a written 2 → none", "b unknown none → 3"]],
  [20, ["b written none → 3"]],
  [30, ["b written 3"]],
])("the state as of %i has what was written by then", (atMs, expected) => {
  const said = stateAsOf(HISTORY, atMs).map(({ name, source, value: then, becomes }) => {
    const later = becomes === undefined ? "" : ` → ${becomes?.text ?? "none"}`;
    return `${name} ${source} ${then?.text ?? "none"}${later}`;
  });

  expect(said).toEqual(expected);
});
