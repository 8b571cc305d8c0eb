import { expect, test } from "vitest";
import { LeavingWorker } from "#runtime/invoker/execution/leaving-worker";
import { stub } from "../../../stub.ts";
import { fakeTime } from "../parts.ts";

test.each([
  { ageMs: 999, replayMs: 0, isInStep: false, atOnce: 0, asked: ["ask 1"] },
  { ageMs: 1_000, replayMs: 0, isInStep: true, atOnce: 1, asked: ["ask 0", "withhold 5000"] },
  { ageMs: 5_000, replayMs: 1_500, isInStep: false, atOnce: 0, asked: ["ask 3000"] },
])("a handler gets a second after its replay, and a step five more: %j", (row) => {
  const { deadlines, pass, elapsedMs } = fakeTime();
  const asked: string[] = [];
  const stream = {
    isInStep: row.isInStep,
    get isReplaying() {
      return elapsedMs() < row.replayMs;
    },
    askToSuspend: ({ withholds = false } = {}) =>
      asked.push(`${withholds ? "withhold" : "ask"} ${elapsedMs()}`),
  };

  new LeavingWorker(stub(stream), deadlines, row.ageMs);
  expect(asked).toHaveLength(row.atOnce);
  pass(20_000);

  expect(asked).toEqual(row.asked);
});
