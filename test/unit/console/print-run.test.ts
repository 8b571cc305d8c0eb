import { expect, test } from "vitest";
import { printRun } from "#console/model/print-run";
import type { InvocationView } from "#core/api-types/views";

const AT = "2026-01-02T03:04:05.000Z";
const STEP = {
  index: 0,
  kind: "input",
  name: "",
  startMs: Date.parse(AT),
  endMs: Date.parse(AT),
  works: true,
  input: undefined,
  result: { text: '"o-1"', byteCount: 5, isWhole: true },
  failure: undefined,
  calledId: undefined,
  wakeAtMs: undefined,
};

test("a run as text has its sentence, failures and steps in columns", () => {
  const run = {
    id: "inv_1",
    service: "Orders",
    key: null,
    handler: "ship",
    sentence: [{ text: "Failing", is: "strong" }, { text: " at “call\nbank”." }],
    created_at: AT,
    ended_at: null,
    called_by: null,
  } as unknown as InvocationView;
  const called = { ...STEP, index: 12, kind: "run", name: "call bank", endMs: undefined };
  const failure = { at: AT, message: "refused", stack: null, step_index: 12 };
  const attempts = [failure, failure] as never;

  const text = printRun(run, { steps: [STEP, called], attempts, next: null });

  expect(text.split("\n")).toEqual([
    "Orders / ship  inv_1",
    "Failing at “call bank”.",
    `accepted ${AT}`,
    "failed 2 times: refused",
    "",
    "   step           after  took  result",
    '   input           0 ms  0 ms  "o-1"',
    '1  run call bank   0 ms  open  "o-1"',
    "",
  ]);
});
