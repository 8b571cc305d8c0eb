/**
 * The chapter of the story that uses the optional fields of format 8. A build that ignores one of
 * them ends with other rows.
 */
import { assert, assertPresent } from "#base/assert";
import { separateScopeLevel } from "#core/model/flow/limit-scopes";
import {
  type AttemptEvent,
  failureOf,
  NO_GROUP_OPTIONS,
  NOTIFICATION_TYPES,
  rerunTagOf,
} from "#core/model/index";
import { withGroupFields } from "#core/state-machine/groups/member";
import type { OutboxMessage } from "#core/state-machine/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { ASK, daily, failed, stepPermit, tokens } from "#fixtures/limit-events";
import { limitRule } from "#fixtures/limit-partitions";
import type { TestPartition } from "#fixtures/partition";
import {
  bytes,
  callOf,
  command,
  invoke,
  KEPT,
  local,
  PIN,
  queuedFailure,
  remote,
  request,
  run,
  suspend,
  target,
  workflowTarget,
} from "#fixtures/partition-commands";
import { openOf } from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";
import { LoopedPartition } from "./looped-partition.ts";

/** No other chapter delivers as these partitions. */
const PRODUCER = 51;
const OTHER_PARTITION = 52;

const RULES = [
  ...["app", "namesake", "awaited"].map((path) => limitRule(path, { concurrency: 1 })),
  ...["billed", "refunded"].map((path) => limitRule(path, { budgets: daily(1_000) })),
];
const ORDERED = { ...PIN, libraryOrder: "2" };
const ANSWER = { kind: "success", value: bytes("answer") } as const;
const SENDER = { kind: "service", invocationId: remote("sender"), target: target() } as const;

type Deliver = (message: OutboxMessage) => Promise<unknown>;

export async function fieldsOfFormat8(partition: TestPartition): Promise<void> {
  const calls = new LoopedPartition(partition, PRODUCER);
  const rules = await partition.read((state) => state.rules());
  const features = { refundsPauses: true, sparesSends: true };
  const newest = rules.map((it) => (it.kind === "waits" ? { ...it, ...features } : it));
  await calls.apply({ kind: "update-rules", rules: [...RULES, ...newest] });
  let sequence = 0;
  const deliver: Deliver = (message) => {
    const items = [{ sequence: ++sequence, message }];
    return partition.apply({ kind: "deliver", producer: OTHER_PARTITION, items });
  };
  await passedLevels(calls);
  await lostSteps(calls);
  await unstartedPause(calls);
  await queuedPause(calls);
  await sparedSend(calls);
  await failedJob(calls);
  await lateDraft(new StreamPartition(partition));
  await taggedSignals(calls, deliver);
  await tenantAsSender(calls);
  await tenantAsReceiver(calls, deliver);
  await tenantInGroup(deliver);
  const slice = { from: bytes("key"), bytesMax: 4_096, equalAtMs: 7, difference: "one row" };
  await calls.apply({ kind: "check-digest", slice });
}

/** One call passes a full level, and a scope does not count against the limit of its name. */
async function passedLevels(calls: LoopedPartition): Promise<void> {
  for (const name of ["at-bound", "passing"]) {
    await calls.invoke(name, { flow: { limit: "app", cost: [] } });
  }
  assert((await calls.partition.status(local("passing"))) === "inboxed", "the level is full");
  const passing = { invocationId: local("passing"), level: "app" };
  await calls.apply({ kind: "review-claims", reviewed: [], held: [], neverStarted: [], passing });
  const flow = { cost: [], scopeLevel: separateScopeLevel("namesake") };
  for (const name of ["namesake-1", "namesake-2"]) {
    await calls.invoke(name, { target: target({ scope: "namesake" }), flow });
  }
  for (const name of ["passing", "namesake-2"]) {
    assert((await calls.partition.status(local(name))) === "invoked", "the call does not wait");
  }
}

/** Two attempts are lost before the journal has their step. Each pays, and so does its retry. */
async function lostSteps(calls: LoopedPartition): Promise<void> {
  const losses: Record<string, readonly AttemptEvent[]> = {
    "lost-worker": [failed({ mayLackSteps: true }), ASK],
    "lost-leader": [{ kind: "ask-limits", number: 7, mayLackSteps: true }],
  };
  for (const [name, events] of Object.entries(losses)) {
    await calls.invoke(name, {});
    await calls.attempt(name, ORDERED, stepPermit(1, "billed", 10));
    for (const event of events) await calls.attempt(name, event);
  }
  const meter = await calls.partition.read(({ limits }) => limits.meters.get("billed"));
  assert(meter?.budgets[0]?.spent === 40, "the budget has paid for four attempts");
}

/** A call that has run waits for its limit again, and is paused there. */
async function queuedPause(calls: LoopedPartition): Promise<void> {
  const flow = { limit: "awaited", cost: [] };
  const of = { invocationId: local("woken"), requestId: undefined };
  await calls.invoke("woken", { flow });
  await calls.attempt("woken", PIN, suspend(9));
  await calls.invoke("holder", { flow });
  await calls.apply({ kind: "resume-invocation", ...of, pinChange: { kind: "keep" } });
  assert((await calls.partition.status(local("woken"))) === "inboxed", "the limit is full");
  await calls.apply({ kind: "pause-invocation", ...of, afterStep: true });
  assert((await calls.partition.status(local("woken"))) === "paused", "the call has left");
}

/** A replaced singleton is killed in two records. Its callee ends too, and its send goes on. */
async function sparedSend(calls: LoopedPartition): Promise<void> {
  const { flow } = groupedCall(local("sparing"), { singleton: "replace" }, "1");
  const grouped = withGroupFields({ flow }, { id: local("of-sparing") });
  const sent = { call: callOf(local("spared")), invocationIdCompletionId: 1, invokeTimeMs: 0 };
  await calls.invoke("sparing", grouped);
  const called = { call: callOf(local("unspared")), invocationIdCompletionId: 2, completionId: 3 };
  const steps = Array.from({ length: 256 }, (_, index) => run(4 + index));
  await calls.attempt("sparing", PIN, command({ kind: "call", ...called }), ...steps);
  await calls.attempt("sparing", command({ kind: "one-way-call", ...sent }));
  await calls.invoke("replacing", grouped);
  await calls.attempt("sparing", { kind: "pause", cause: undefined });
  const ends = { sparing: "completed", unspared: "completed", spared: "invoked" };
  for (const [name, status] of Object.entries(ends)) {
    assert((await calls.partition.status(local(name))) === status, "only the send goes on");
  }
}

/** One call is paused before its admitted attempt has started, and one before its step has. */
async function unstartedPause(calls: LoopedPartition): Promise<void> {
  await calls.invoke("unstarted", { flow: { limit: "refunded", cost: tokens(10) } });
  await calls.invoke("permitted", {});
  await calls.attempt("permitted", ORDERED, stepPermit(1, "refunded", 10));
  const pause = { kind: "pause", cause: undefined, isAskedFor: true, neverStarted: true } as const;
  const pauses = { unstarted: pause, permitted: suspend(9) };
  for (const [name, event] of Object.entries(pauses)) {
    const of = { invocationId: local(name), requestId: undefined };
    await calls.apply({ kind: "pause-invocation", ...of, afterStep: true });
    await calls.attempt(name, event);
  }
  const meter = await calls.partition.read(({ limits }) => limits.meters.get("refunded"));
  assert((meter?.budgets[0]?.spent ?? 0) === 0, "the budget has paid for nothing");
}

/** The request of a run that was cut off arrives after that of its successor. */
async function lateDraft(streams: StreamPartition): Promise<void> {
  streams.address = { scope: undefined, name: "late" };
  await streams.call("late-writer", openOf("w", false));
  for (const attemptMs of [2, 1])
    await streams.batch([{ kind: "begin", writer: "w", attemptMs }], 1, `node ${attemptMs}`);
  assert((await streams.head())?.writer?.draft?.attemptMs === 2, "the later draft stays open");
}

/** One job counts its own failures, and another one gives up and starts its `onFailure`. */
async function failedJob({ partition }: LoopedPartition): Promise<void> {
  const queued = queuedFailure(2 ** 45);
  assert(queued.kind === "fail-attempt" && queued.retry !== undefined, "it has a retry");
  const onFailure = callOf(local("on-failure"));
  const ends: Record<string, AttemptEvent> = {
    "retried-job": { ...queued, retry: { ...queued.retry, ownFailures: 2 } },
    "failed-job": { kind: "fail", failure: failureOf(500, "gave up"), onFailure },
  };
  for (const [name, event] of Object.entries(ends)) {
    await partition.apply(invoke(local(name)));
    await partition.attempt(local(name), PIN, event);
  }
  assert((await partition.status(onFailure.calleeId)) === "invoked", "the callee runs");
}

/** A client, a handler and another partition answer awakeables of a rerun under its key. */
async function taggedSignals(calls: LoopedPartition, deliver: Deliver): Promise<void> {
  const { partition } = calls;
  const id = local("tagged");
  const of = { invocationId: id, requestId: undefined };
  await calls.invoke("tagged", { target: workflowTarget("tagged") });
  await calls.apply({ kind: "kill-invocation", ...of });
  const how = { from: 0, pinChange: { kind: "keep" }, retention: KEPT } as const;
  await calls.apply({ kind: "restart-invocation", ...of, newInvocationId: id, ...how });
  const { metadata } = assertPresent(await partition.invocation(id), "the rerun exists");
  const answer = { rerunTag: rerunTagOf(id, metadata), result: ANSWER };
  await calls.apply({ kind: "append-signal", ...of, signal: 17, ...answer });
  await deliver({ kind: "signal", targetId: id, signal: 18, ...answer });
  const signals = [id, remote("tagged")].map((targetId) =>
    command({ kind: "send-signal", targetId, signal: 19, ...answer }),
  );
  await calls.invoke("answering", {});
  await partition.attempt(local("answering"), PIN, ...signals);
  assert((await partition.entries(id)).length === 4, "the rerun has its input and three answers");
}

/** A tenant's handler addresses another partition and is killed. The outbox keeps its messages. */
async function tenantAsSender({ partition }: LoopedPartition): Promise<void> {
  const [id, targetId, tenant] = [local("of-acme"), remote("of-globex"), "acme"];
  await partition.apply(invoke(id, { flow: { cost: [], tenant } }));
  const call = { ...callOf(remote("of-acme")), flow: { cost: [], tenant } };
  await partition.attempt(
    id,
    PIN,
    command({ kind: "send-signal", targetId, tenant, signal: "named", result: ANSWER }),
    command({ kind: "attach-invocation", targetId, tenant, completionId: 1 }),
    command({ kind: "get-invocation-output", targetId, tenant, completionId: 2 }),
    command({ kind: "call", call, invocationIdCompletionId: 3, completionId: 4 }),
  );
  await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
}

/** A tenant's messages miss the call of another tenant, but kill its own and a shared callee. */
async function tenantAsReceiver(calls: LoopedPartition, deliver: Deliver): Promise<void> {
  const [targetId, tenant, callerId] = [local("of-globex"), "acme", SENDER.invocationId];
  const flow = { cost: [], tenant: "globex" };
  await calls.invoke("of-globex", { flow, idempotencyKey: "taken" });
  await calls.invoke("shared-callee", { flow: { ...flow, isShared: true } });
  await calls.invoke("own-callee", { invokedBy: SENDER });
  await deliver({ kind: "signal", targetId, tenant, signal: "named", result: ANSWER });
  const completion = { completionId: 1, notificationType: NOTIFICATION_TYPES.attachInvocation };
  const sink = {
    kind: "invocation",
    invocationId: callerId,
    incarnation: 1,
    ...completion,
  } as const;
  await deliver({ kind: "attach", targetId, tenant, sink, blocking: true });
  const ends = { "of-globex": "invoked", "shared-callee": "completed", "own-callee": "completed" };
  for (const [name, status] of Object.entries(ends)) {
    await deliver({ kind: "kill", targetId: local(name), tenant, callerId });
    assert((await calls.partition.status(local(name))) === status, "a kill stays in its tenant");
  }
  // A backend's handler uses the same idempotency key, and the tenant's call refuses it.
  const taken = request(targetId, { invokedBy: SENDER, idempotencyKey: "taken" });
  await deliver({ kind: "invoke", request: taken, sink: { ...sink, completionId: 2 } });
}

/** A singleton refuses a tenant's call without naming its runner, and lets another one wait. */
async function tenantInGroup(deliver: Deliver): Promise<void> {
  const id = local("of-tenants");
  for (const mode of ["join", "refuse", "next"] as const) {
    const group = { ...NO_GROUP_OPTIONS, id, mode, items: undefined, parts: [] };
    const member = { id: remote(`member-${mode}`), ticket: 1, isOfTenant: true };
    await deliver({ kind: "join-group", targetId: id, service: "Service", group, member });
  }
}
