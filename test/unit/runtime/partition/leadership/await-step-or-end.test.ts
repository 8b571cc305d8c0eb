import { expect, test } from "vitest";
import { idIn } from "#fixtures/partition-cluster";
import { awaitStepOrEnd } from "#runtime/partition/leadership/await-step-or-end";
import { stub } from "../../../stub.ts";

const [IN_STEP, IDLE] = [{ isInStep: true }, { isInStep: false }];

test.each([
  ["has no attempt", () => undefined, 0, 0],
  ["is in a step", () => IN_STEP, 0, 0],
  ["starts a step", (ms: number) => (ms < 300 ? IDLE : IN_STEP), 0, 300],
  ["suspends", (ms: number) => (ms < 300 ? IDLE : undefined), 0, 300],
  ["hangs outside steps", () => IDLE, 0, 6_000],
  ["ends for an earlier leader", () => undefined, 700, 700],
  ["goes on for an earlier leader", () => undefined, Infinity, 6_000],
])("a resume on other code waits if the handler %s", async (_, streamAt, elsewhereMs, waitMs) => {
  let nowMs = 0;
  const after = (delayMs: number, run: () => void) => {
    nowMs += delayMs;
    queueMicrotask(run);
    return { cancel: () => undefined };
  };
  const services = { invoker: { streamOf: () => streamAt(nowMs) }, scheduler: { after } };

  await awaitStepOrEnd(idIn(0, "a"), stub(services), stub({ has: () => nowMs < elsewhereMs }));

  expect(nowMs).toBe(waitMs);
});
