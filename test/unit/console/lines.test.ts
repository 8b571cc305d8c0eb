import { expect, test } from "vitest";
import { groupAttempts } from "#console/model/attempts";
import { stepsFromColumns } from "#console/model/read-steps";
import { buildStepLines, mergeRepeatedSteps, unfoldCalls } from "#console/pages/run/lines";
import type { StepColumns } from "#core/api-types/views";

const EPOCH = "2026-12-22T08:00:00.000Z";
const epochMs = Date.parse(EPOCH);
const ship = { service: "Orders", key: null, handler: "ship", scope: null };

const columns: StepColumns = {
  epoch: EPOCH,
  index: [0, 1, 3, 5, 7],
  kind: ["input", "run", "run", "call", "sleep"],
  name: ["", "store row 1", "store row 2", "", ""],
  start_ms: [0, 5, 9, 12, 40],
  took_ms: [0, 2, null, 20, null],
  input: [null, null, null, '"o-1"', null],
  input_bytes: [0, 0, 0, 5, 0],
  result: ['{"id":1}', "ff00", null, null, null],
  result_bytes: [8, -900, 0, 0, 0],
  failures: [{ row: 3, code: 500, message: "no" }],
  called: [{ row: 3, id: "inv_2", target: ship }],
  until: [{ row: 4, at: "2026-12-22T10:00:00.000Z" }],
};

const steps = stepsFromColumns(columns);
const failed = (at: number, message: string, step_index: number | null) => {
  const time = new Date(epochMs + at).toISOString();
  return { at: time, message, step_index, step: null, stack: null, code: 500 };
};
const known = {
  runId: "inv_1",
  steps,
  waits: [],
  next: [],
  attempts: [failed(1, "refused", 3), failed(2, "refused", 3)],
  words: "",
  onlyFailed: false,
};

test("columns become steps with what belongs to their row", () => {
  expect(steps.map(({ index, kind, name }) => `${index} ${kind} ${name}`)).toEqual([
    "0 input ",
    "1 run store row 1",
    "3 run store row 2",
    "5 call Orders / ship",
    "7 sleep ",
  ]);
  expect(steps[1]).toMatchObject({ startMs: epochMs + 5, endMs: epochMs + 7, works: true });
  expect(steps[1]?.result).toEqual({ text: "ff00", byteCount: 900, isWhole: false });
  expect(steps[3]).toMatchObject({ failure: "[500] no", calledId: "inv_2", works: false });
  expect(steps[4]).toMatchObject({ endMs: undefined, wakeAtMs: epochMs + 7_200_000 });
});

test("a step says whether it stands, fails, or waits, and others follow as last time", () => {
  const next = steps.slice(0, 1);
  const wait = { kind: "lock", holder: null, position: 1, since: null, step_index: null } as const;

  const lines = buildStepLines({ ...known, next, waits: [wait] });

  expect(lines.map(({ state }) => state)).toEqual([
    "succeeded",
    "succeeded",
    "failing",
    "failed",
    "waiting",
    "waiting",
    undefined,
  ]);
  expect(lines[2]?.attempts).toHaveLength(2);
  expect(lines[5]?.name).toBe("its key");
});

test("each awaited awakeable has a row and a link of its own", () => {
  const waits = ["sign_1abcdAAEQ", "sign_1abcdAAEg"].map((awakeable) => {
    return { kind: "awakeable", awakeable, since: null, step_index: null } as const;
  });

  const lines = buildStepLines({ ...known, waits }).slice(-2);

  expect(lines.map(({ name }) => name)).toEqual(["awakeable …AAEQ", "awakeable …AAEg"]);
  expect(new Set(lines.map(({ id }) => id)).size).toBe(2);
});

test("words and failures choose steps", () => {
  const named = buildStepLines({ ...known, words: "ROW 2" });
  const bad = buildStepLines({ ...known, onlyFailed: true });

  expect(named.map(({ id }) => id)).toEqual(["3"]);
  expect(bad.map(({ id }) => id)).toEqual(["3", "5"]);
});

test("steps that differ in numbers only become one line", () => {
  const lines = buildStepLines({ ...known, attempts: [], steps: steps.slice(1, 3) }).map((line) => {
    return { ...line, state: "succeeded" };
  });

  const folded = mergeRepeatedSteps([
    ...lines,
    ...buildStepLines({ ...known, steps: steps.slice(3) }),
  ]);

  expect(folded.map(({ name, repeats }) => [name, repeats])).toEqual([
    ["store row …", 2],
    ["Orders / ship", undefined],
    ["", undefined],
  ]);
});

test("the steps of a call unfold below it, with ids of their own", () => {
  const inner = buildStepLines({ ...known, runId: "inv_2", depth: 1, steps: steps.slice(0, 2) });

  const lines = unfoldCalls(buildStepLines(known), new Map([["inv_2", inner]]));

  expect(lines.map(({ id }) => id)).toEqual(["0", "1", "3", "5", "inv_2.0", "inv_2.1", "7"]);
});

test("runs that wait for each other unfold once", () => {
  const inner = buildStepLines({ ...known, runId: "inv_2", depth: 1, steps: steps.slice(3, 4) });

  const lines = unfoldCalls(buildStepLines(known), new Map([["inv_2", inner]]));

  expect(lines.map(({ id }) => id)).toEqual(["0", "1", "3", "5", "inv_2.5", "7"]);
});

test("equal failures in a row are counted, the newest first", () => {
  const groups = groupAttempts([failed(0, "a", 1), failed(9, "a", 1), failed(10, "b", 1)]);

  expect(groups.map(({ message, count }) => [message, count])).toEqual([
    ["b", 1],
    ["a", 2],
  ]);
  expect(groups[1]?.lastMs).toBe(epochMs + 9);
});

test.each([
  [{}, [undefined, 1, 2, 3, 4]],
  [{ onlyFailed: true }, [2, 3]],
  [{ gapAt: 5 }, [undefined, 1, 2, undefined, undefined]],
])("with %j, the rows have the numbers %j", (change, numbers) => {
  expect(buildStepLines({ ...known, ...change }).map(({ number }) => number)).toEqual(numbers);
});
