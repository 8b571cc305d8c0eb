// These tests also cover `culprits/examine-loss.ts`. By default, a step loses its connection.
import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { AttemptFailure } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import type { AttemptStream } from "#runtime/invoker/execution/attempt-stream";
import { examineFailure } from "#runtime/invoker/retries/examine-failure";
import type { ResolvedDeployment } from "#runtime/schema/index";
import { stub } from "../../../stub.ts";
import { activeWith, fakeTime, MONOTONIC_MS, NOW_MS, type Some } from "../parts.ts";

type Flag = "isLimited" | "isCarried" | "isProxyDown" | "isCrash" | "isRemoved";
type Given = Some<
  Omit<ActiveInvocation, "line" | "before" | "behind"> &
    Pick<
      AttemptStream,
      "errorCode" | "hasHead" | "hasProgress" | "isInStep" | "isGatewayError" | "neverStarted"
    > &
    AttemptFailure &
    Record<Flag, boolean> & { retryDelayMs: number; deployment: ResolvedDeployment }
>;

const ERROR = { documentedCode: "RT0007", errorCode: undefined };
const GATEWAY = { documentedCode: "RT0012", errorCode: undefined, isGatewayError: true };
const REFUSED = { errorCode: "CONNECT_FAILED", hasHead: false, neverStarted: true } as const;
const losses = (count: number) => ({ suspicion: { losses: count } });
const CLEAR = { suspicion: undefined };

async function examine(given: Given) {
  const active = activeWith({
    phase: "running",
    failuresSinceEntry: 2,
    lostCount: 2,
    startedAtMs: MONOTONIC_MS - 1_999,
    ...given,
  });
  const stream = stub<AttemptStream>({
    hasHead: true,
    isInStep: true,
    isGatewayError: false,
    errorCode: "CONNECTION_LOST",
    options: {},
    ...given,
  });
  const outcome = {
    cause: { ...attemptFailureOf("RT0010", "lost"), ...given },
    retryDelayMs: given.retryDelayMs,
  };
  const told: string[] = [];
  const retries = {
    gatewayErrors: { add: () => given.isProxyDown },
    noteUnreachable: () => told.push("down"),
    noteReached: () => told.push("reached"),
  };
  const schema = () => ({
    deployment: () => (given.isRemoved ? undefined : { ...given.deployment }),
  });
  const options = { ...fakeTime(), schema, logger: { debug() {} } };
  const context: object = {
    ...given,
    options,
    retries,
    incidents: { add: () => async () => given },
  };
  const conclude = vi.fn();
  examineFailure(active, { stream, outcome: stub(outcome) }, stub(context), conclude);
  await turn();
  return {
    ...active,
    finding: undefined,
    ...conclude.mock.lastCall?.[0],
    told,
    conclusions: conclude.mock.calls.length,
  };
}

function table(title: string, rows: [Given, object][]): void {
  test.each(rows)(`${title}: %j`, async (given, expected) => {
    expect(await examine(given)).toMatchObject({ conclusions: 1, ...expected });
  });
}

table("an attempt is lost if a step ran and the SDK said nothing", [
  [{}, { failuresSinceEntry: 3, lostCount: 3, idle: undefined }],
  [{ hasProgress: true }, { failuresSinceEntry: 1, lostCount: 1 }],
  [{ hasHead: false }, { lostCount: 2, told: [] }],
  [{ isInStep: false }, { lostCount: 2 }],
  [{ neverStarted: true }, { lostCount: 2, down: undefined }],
  [GATEWAY, { lostCount: 2, told: [], path: "broken" }],
  [{ isInterrupted: true }, { failuresSinceEntry: 2, isInterrupted: false, retryDelayMs: 0 }],
]);

table("no step has run before a mismatch, or before an early error outside steps", [
  [{ documentedCode: "RT0016" }, { idle: "mismatch", lostCount: 2 }],
  [ERROR, { idle: "before-steps", path: undefined }],
  [{ ...ERROR, startedAtMs: MONOTONIC_MS - 2_000 }, { idle: undefined }],
  [
    { ...ERROR, relatedCommandType: "Run" },
    { idle: undefined, lostCount: 2 },
  ],
  [{ ...ERROR, hasProgress: true }, { idle: undefined }],
]);

table("a deployment is down if it refuses, or if its proxy keeps failing", [
  [REFUSED, { down: "unreachable", path: "refused", told: ["down"] }],
  [{ neverStarted: true, skipped: {} }, { down: "unreachable" }],
  [
    { skipped: {}, retriedFrom: { isProbing: true } },
    { down: undefined, path: "broken", told: ["reached"] },
  ],
  [{ ...GATEWAY, isProxyDown: true }, { down: "gateway" }],
  [{ ...GATEWAY, retriedFrom: { isProbing: true } }, { down: "gateway" }],
  [{ ...GATEWAY, isProxyDown: true, isLimited: true }, { down: undefined }],
  [
    { ...GATEWAY, isProxyDown: true, retryDelayMs: 1 },
    { down: undefined, ...CLEAR },
  ],
]);

table("a worker is lost if it had taken the call, and shares its process", [
  [{}, { suspicion: { losses: 1, isMute: false, lifetimeMs: 1_999, lostAtMs: NOW_MS } }],
  [
    { errorCode: "STREAM_RESET", ...losses(0) },
    { ...losses(1), finding: undefined },
  ],
  [GATEWAY, { suspicion: { losses: 1, isMute: true } }],
  [{ ...REFUSED, wasWorkerUp: true }, losses(1)],
  [
    { ...REFUSED, deployment: { httpVersion: "http1" } },
    { suspicion: { losses: 0, isMute: true } },
  ],
  [REFUSED, CLEAR],
  [{ neverStarted: true }, CLEAR],
  [{ isRemoved: true }, CLEAR],
  [{ deployment: { isBuiltIn: true } }, CLEAR],
  [{ deployment: { lambda: {} } }, CLEAR],
]);

table("only a second lost worker in a row makes a suspect", [
  [
    losses(1),
    {
      ...losses(2),
      finding: "suspected",
      cause: { failure: { message: expect.stringMatching(/^lost\. .* different times$/) } },
    },
  ],
  [{ ...losses(1), hasProgress: true }, losses(1)],
  [{ ...losses(1), ...ERROR, wasWorkerUp: true }, CLEAR],
  [{ ...losses(1), ...REFUSED }, losses(1)],
  [{ ...losses(1), ...GATEWAY, isCrash: true }, losses(1)],
  [{ ...losses(1), ...GATEWAY, wasWorkerUp: true }, losses(1)],
  [{ ...losses(1), ...GATEWAY, wasWorkerUp: true, isCrash: true }, losses(2)],
  [{ ...losses(1), isCarried: true }, losses(1)],
  [{ ...losses(1), phase: "over" }, { conclusions: 0 }],
]);
