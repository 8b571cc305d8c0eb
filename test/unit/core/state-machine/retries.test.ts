// A failed attempt puts its invocation into the table of retries, and others take it out again.
import { expect, test } from "vitest";
import type { AttemptEvent, InvokedStatus } from "#core/model/index";
import { applyRenewRetries, retryNow } from "#core/state-machine/retries";
import { ASK, failed } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { effectsOf, TestPartition } from "#fixtures/partition";
import { invoke, local, queuedFailure, requestId, target } from "#fixtures/partition-commands";
import { ID, NOW_MS, oneCall } from "./flow-control/one-call.ts";

const id = local("subject");
const DUE_MS = 2 ** 45;
const operation = { invocationId: id, requestId: requestId(2) };
const renew = (dueAtMs: number) =>
  ({ kind: "renew-retries", retries: [{ invocationId: id, dueAtMs }] }) as const;

async function queued() {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  await partition.attempt(id, queuedFailure(DUE_MS));
  return partition;
}

test.each([
  ["its leader", renew(DUE_MS)],
  ["an operator", { kind: "resume-invocation", ...operation, pinChange: { kind: "keep" } }],
] as const)("%s hands a retry over once, with its counts", async (_, command) => {
  const partition = await queued();

  const effects = [...(await partition.apply(command)), ...(await partition.apply(renew(DUE_MS)))];

  const retry = { attemptCount: 3, isQueued: false, cause: { failure: { message: "no bank" } } };
  expect(effectsOf(effects, "invoke")).toMatchObject([{ invocationId: id, retry }]);
  // Only the invoker's own request may exceed its bound on waiting invocations.
  const isPaced = effectsOf(effects, "invoke")[0]?.renewedFrom !== undefined;
  expect(isPaced).toBe(command.kind === "renew-retries");
});

test("a renewal that was read before the latest failure starts nothing", async () => {
  const partition = await queued();

  expect(await partition.apply(renew(DUE_MS - 1))).toEqual([]);
});

test("a pause that was meant for a step does not wait for the retry", async () => {
  const partition = await queued();

  await partition.apply({ kind: "pause-invocation", ...operation, afterStep: true });

  expect(await partition.status(id)).toBe("paused");
});

test("a forwarded failure ends the attempt that the new leader is about to start", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  const { token } = (await partition.invocation(id)) as { readonly token: number };
  const events = [queuedFailure(DUE_MS)];

  const report = { ...operation, token, events, leadership: 1, sequence: 1 };
  const effects = await partition.apply({ kind: "attempt-event", ...report });

  expect(effectsOf(effects, "abort")).toHaveLength(1);
});

test("a request to the limits takes no slot behind a forwarded failure", async () => {
  const limits = await LimitPartitions.open([limitRule("m", { concurrency: 1 })]);
  await limits.call("a", { limit: "m" });
  const { token } = (await limits.calls.invocation(local("a"))) as InvokedStatus;
  const report = { kind: "attempt-event", invocationId: local("a"), token, sequence: 1 } as const;
  const failure = { ...queuedFailure(DUE_MS), ...failed({ freesSlots: true }) } as AttemptEvent;

  await limits.apply({ ...report, events: [failure], leadership: 1, requestId: requestId(9) });
  await limits.apply({ ...report, events: [ASK], leadership: token + 1 });
  await limits.call("b", { limit: "m" });

  expect(limits.started).toEqual(["a", "b"]);
});

test.each([
  [undefined, undefined],
  [{ dueAtMs: 5 }, { dueAtMs: 5, isQueued: false }],
  [{ dueAtMs: DUE_MS }, { dueAtMs: NOW_MS, isQueued: false }],
])("a retry with %j that the invoker has is due now, also for a later leader", (retry, after) => {
  const { turn, status } = oneCall({ status: { retry } });

  retryNow({ ...turn, nowMs: NOW_MS + 0.5 }, ID, status);

  expect(turn.effects).toEqual([{ kind: "retry-now", invocationId: ID }]);
  expect(turn.state.invocations.get(ID)).toEqual({ ...status, retry: after });
});

test.each([
  [{}, undefined, [{ mustAsk: true, renewedFrom: "down//Service" }]],
  [{ hasClaims: undefined }, {}, [{ mustAsk: false, renewedFrom: "pinned//Service" }]],
  [{ hasClaims: undefined, target: target({ scope: "m" }) }, {}, [{ mustAsk: true }]],
])("a renewal has a new token, and says whether limits apply (%#)", (metadata, pin, effects) => {
  const retry = { dueAtMs: 5, isQueued: true, skipped: {} };
  const { turn } = oneCall({ metadata, status: { retry, pin, sequence: 9 } });
  const retries = [local("gone"), ID, ID].map((invocationId) => ({ invocationId, dueAtMs: 5 }));

  applyRenewRetries(turn, { kind: "renew-retries", retries });

  expect(turn.effects).toMatchObject(effects);
  expect(turn.state.invocations.get(ID)).toMatchObject({ token: 50, sequence: undefined });
});
