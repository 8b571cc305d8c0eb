import { expect, test, vi } from "vitest";
import type { AttemptFailure } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import type { AttemptStream } from "#runtime/invoker/execution/attempt-stream";
import {
  observeAttemptEnd,
  observeCutOff,
  observeRecovery,
} from "#runtime/invoker/execution/observe-end";
import type { AttemptResult } from "#runtime/invoker/index";
import { stub } from "../../../stub.ts";
import { activeWith, type Some } from "../parts.ts";

const ERROR = attemptFailureOf("RT0007", "broken");
const LOST = { documentedCode: "RT0010" };

test.each<[AttemptResult, Some<ActiveInvocation>, object]>([
  ["completed", {}, { successes: 1, result: "completed" }],
  ["suspended", { lastDeploymentId: undefined }, { successes: 0 }],
  ["failed", {}, { successes: 0, result: "failed" }],
])("an attempt that has %s with %j is observed as %j", (result, fields, expected) => {
  const [noteSuccess, onAttemptFinished] = [vi.fn(), vi.fn()];
  const options = {
    clock: { monotonicMs: () => 0 },
    reach: { noteSuccess },
    observer: { onAttemptFinished },
  };

  observeAttemptEnd(stub(options), activeWith(fields), result, {});

  expect({
    ...onAttemptFinished.mock.lastCall?.[1],
    successes: noteSuccess.mock.calls.length,
  }).toMatchObject(expected);
});

test.each<[Partial<AttemptFailure>, Some<AttemptStream>, unknown[]]>([
  [{}, {}, [2, "error"]],
  [{ relatedCommandType: "Run" }, {}, [1, "error"]],
  [{}, { hasProgress: false }, []],
  [LOST, { hasProgress: false }, [2, "connection"]],
  [LOST, { stepNames: [] }, [1, "connection"]],
  [LOST, { hasHead: false }, []],
  [LOST, { isInStep: false }, []],
])("of two steps, the failure %j of a stream with %j cuts off %j", (failure, fields, expected) => {
  const onStepsCutOff = vi.fn();
  const stream = {
    hasHead: true,
    isInStep: true,
    hasProgress: true,
    stepNames: ["a", "b"],
    ...fields,
  };

  observeCutOff(stub({ observer: { onStepsCutOff } }), stub(stream), { ...ERROR, ...failure });

  expect(onStepsCutOff.mock.calls.flat()).toEqual(expected);
});

test("a call recovers once, when it gets beyond its failure", () => {
  const [onRecovered, active] = [vi.fn(), activeWith({ isFailing: true })];

  const counts = [false, true, true].map((isBeyond) => {
    observeRecovery(
      stub({ observer: { onRecovered } }),
      active,
      stub({ isBeyond: () => isBeyond }),
    );
    return onRecovered.mock.calls.length;
  });

  expect(counts).toEqual([0, 1, 1]);
});
