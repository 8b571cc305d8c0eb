import { expect, test } from "vitest";
import type { History, Operation, Request } from "../../faults/linearizability/history.ts";
import { checkWithPorcupine } from "../../faults/linearizability/second-opinion.ts";

function did(request: Request, startMs: number, value: number): Operation {
  const outcome = { kind: "ok", value } as const;
  return { client: 0, key: "r", request, startMs, endMs: startMs + 1, outcome };
}

function registerThatReads(value: number): History {
  const operations: Operation[] = [
    did({ kind: "write", value: 1 }, 0, 1),
    did({ kind: "write", value: 2 }, 2, 2),
    did({ kind: "read" }, 4, value),
    { ...did({ kind: "read" }, 6, 0), outcome: { kind: "unknown" } },
    { ...did({ kind: "read" }, 8, 0), outcome: { kind: "failed" } },
  ];
  return { key: "r", kind: "register", operations };
}

const COUNTER: History = { key: "c", kind: "counter", operations: [] };
const RECORDED = [COUNTER, registerThatReads(2)];

test.each([
  { recorded: ["Ok", "Ok"], planted: "Illegal", holds: [true, true, true] },
  { recorded: ["Ok", "Illegal"], planted: "Illegal", holds: [false, true, true] },
  { recorded: ["Unknown", "Ok"], planted: "Illegal", holds: [false, true, true] },
  { recorded: ["Ok"], planted: "Illegal", holds: [false, true, true] },
  { recorded: ["Ok", "Ok"], planted: "Ok", holds: [true, true, false] },
  { recorded: ["Ok", "Ok"], planted: "Unknown", holds: [true, true, false] },
])("$recorded for a run and $planted for its stale read give $holds", (row) => {
  const answers = [row.recorded, [row.planted]];

  const checks = checkWithPorcupine(RECORDED, () => answers.shift() ?? []);

  expect(checks.map(({ holds }) => holds)).toEqual(row.holds);
});

test("Porcupine gets the unfiltered histories, and then the one with the stale read", () => {
  const inputs: (readonly History[])[] = [];

  checkWithPorcupine(RECORDED, (histories) => {
    inputs.push(histories);
    return [];
  });

  expect(inputs).toEqual([[COUNTER, registerThatReads(2)], [registerThatReads(1)]]);
});

test("a run without a place for a stale read fails", () => {
  expect(() => checkWithPorcupine([COUNTER], () => ["Ok"])).toThrow("no place for a stale-read");
});
