/**
 * In this chapter of the story, calls get stuck, the rule `waits` frees them, and new calls wait
 * in each way that it adds. The partition is also the home of their limits.
 */
import { assertPresent } from "#base/assert";
import type { CostAmounts, InvocationId, InvocationRequest } from "#core/model/index";
import { claimsNeedReview } from "#core/state-machine/flow-control/claim-review";
import type { WaitsFeatureRule } from "#core/state-machine/flow-control/wait-rule";
import {
  ASK,
  acquire,
  DAY_MS,
  daily,
  failed,
  STARTED,
  stepPermit,
  tokens,
} from "#fixtures/limit-events";
import { limitRule, permitCall } from "#fixtures/limit-partitions";
import type { TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  local,
  output,
  PIN,
  requestId,
  run,
  suspend,
  target,
} from "#fixtures/partition-commands";
import { LIMIT_CLAIMS_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import { groupsOfKeys, recordsInOrder } from "./group-story.ts";
import { LoopedPartition } from "./looped-partition.ts";
import { listedStateKeys } from "./object-story.ts";
import { stuckCalls } from "./stuck-story.ts";

/** No other chapter delivers as these partitions. */
const PRODUCER = 42;
const OTHER_HOME = 43;
/** The first lease with all of its jitter. */
const LEASE_MS = 2_550;

const RULES = [
  ...["one", "busy", "full", "held", "spare", "step"].map((path) =>
    limitRule(path, { concurrency: 1 }),
  ),
  ...["two", "pair"].map((path) => limitRule(path, { concurrency: 2 })),
  ...["tokens", "debt"].map((path) => limitRule(path, { budgets: daily(1_000) })),
  limitRule("refusing/*", { budgets: daily(100), refusesWhenSpent: true }),
  limitRule("provider", { backOffOn: ["429"] }),
  limitRule("elsewhere", { concurrency: 1, maxWaiting: 10 }),
  limitRule("whole", { concurrency: 1, holdsUntilEnd: true }),
];

export async function waits(partition: TestPartition): Promise<void> {
  await stuckCalls(partition);
  const calls = new LoopedPartition(partition, PRODUCER);
  await setRule(calls, {});
  await passLease(calls);
  await heldService(calls);
  await yieldedGrants(calls);
  await leaseAndPlaceholder(calls);
  await deferredCall(calls);
  await interruptedAttempt(calls);
  await backingOffPermit(calls);
  await resumedCall(calls);
  await receipts(partition);
  await refusedByBudget(calls);
  await groupsOfKeys(partition);
  await recordsInOrder(partition);
  await listedStateKeys(partition);
  await isolatedFailures(calls);
}

/** Sets the rule beside all others, and reviews the claims as a leader would. */
async function setRule(calls: LoopedPartition, change: Partial<WaitsFeatureRule>): Promise<void> {
  const { partition } = calls;
  const before = await partition.read((state) => state.rules());
  const others = before.filter(({ kind }) => kind !== "waits");
  const handlerLimits = [{ service: "Mail", handler: "send", path: "Mail" }];
  const limitScopes = { shared: ["Mail", "model"], scoped: ["model"] };
  const rule = { kind: "waits", handlerLimits, limitScopes, released: [], ...change } as const;
  const rules = [...(others.length === before.length ? RULES : []), rule, ...others];
  await calls.apply({ kind: "update-rules", rules });
  const reviewed: InvocationId[] = [];
  for await (const [id, claims] of (await partition.tables()).scan(LIMIT_CLAIMS_LAYOUT)) {
    if (claimsNeedReview(rules, claims)) reviewed.push(id);
  }
  await calls.apply({ kind: "review-claims", reviewed, held: [], neverStarted: [] });
}

async function passLease(calls: LoopedPartition): Promise<void> {
  const { partition } = calls;
  partition.nowMs += LEASE_MS;
  const all = await (await partition.tables()).timers(undefined, 1_000);
  const timers = all.filter(({ kind, timeMs }) => kind === "claims" && timeMs <= partition.nowMs);
  await calls.apply({ kind: "fire-timers", timers });
}

function under(limit: string, scope?: string, cost: CostAmounts = []): Partial<InvocationRequest> {
  const flow = { limit, cost, priority: undefined, group: undefined, isScopeFirst: undefined };
  return { flow, target: target({ scope }) };
}

/** A paused cluster releases another service first. */
async function heldService(calls: LoopedPartition): Promise<void> {
  const ids = [local("held-unstarted")];
  await calls.invoke("held-unstarted", under("held"));
  await setRule(calls, { released: ["Mail"] });
  await calls.apply({ kind: "review-claims", reviewed: [], held: ids, neverStarted: ids });
  await setRule(calls, {});
}

/** Two calls get their limit when others have taken their scope, give it back, and ask again. */
async function yieldedGrants(calls: LoopedPartition): Promise<void> {
  const holders = ["pair-1", "pair-2"];
  for (const name of holders) await calls.invoke(name, under("pair"));
  for (const name of ["leasing", "yielded"]) await calls.invoke(name, under("pair", "two"));
  await passLease(calls);
  for (const name of ["two-1", "two-2"]) {
    await calls.invoke(name, { target: target({ scope: "two" }) });
  }
  for (const name of holders) await calls.attempt(name, PIN, output(), END);
  for (const name of ["pair-3", "pair-4"]) await calls.invoke(name, under("pair"));
  await passLease(calls);
  await passLease(calls);
  for (const name of ["two-1", "two-2"]) await calls.attempt(name, PIN, output(), END);
}

/** One call has left a placeholder, which holds back the next. Another still has its lease. */
async function leaseAndPlaceholder(calls: LoopedPartition): Promise<void> {
  await calls.invoke("busy-holder", under("busy"));
  for (const name of ["placeholder", "backlog"]) await calls.invoke(name, under("busy", "one"));
  await passLease(calls);
  await calls.invoke("leased", under("busy", "whole"));
  await calls.invoke("impatient", {});
  const request = { kind: "acquire", limit: "busy", cost: tokens(1), priority: 2 } as const;
  await calls.attempt("impatient", PIN, permitCall({ ...request, maxWaitMs: DAY_MS }, 1));
  // A cancelled handler asks a home in another partition, which has not answered yet.
  const invocationId = local("cleaning");
  await calls.invoke("cleaning", {});
  await calls.apply({ kind: "cancel-invocation", invocationId, requestId: undefined });
  await calls.partition.attempt(invocationId, PIN, acquire(1, "elsewhere", 1, 1));
}

async function deferredCall(calls: LoopedPartition): Promise<void> {
  await calls.invoke("tokens-first", under("tokens", undefined, tokens(100)));
  const result = { kind: "success", value: new Uint8Array() } as const;
  await calls.attempt("tokens-first", PIN, command({ kind: "output", result, used: tokens(90) }));
  await calls.invoke("tokens-large", under("tokens", "spare", tokens(1_000)));
}

/** A new leader's attempt pays for its permit into debt. The retry of a failed one waits. */
async function interruptedAttempt(calls: LoopedPartition): Promise<void> {
  for (const name of ["retrying", "interrupted"]) {
    await calls.invoke(name, {});
    await calls.attempt(name, PIN, acquire(1, "debt", 500));
  }
  await calls.attempt("retrying", STARTED, failed(), ASK);
  await calls.attempt("interrupted", ASK);
}

/** A call backs off, and its permit has freed its slot for that time. */
async function backingOffPermit(calls: LoopedPartition): Promise<void> {
  const request = { kind: "acquire", limit: "step", cost: [], priority: undefined } as const;
  await calls.invoke("backing-off", {});
  await calls.attempt("backing-off", PIN, permitCall({ ...request, freesOnBackOff: true }, 1));
  await calls.attempt("backing-off", STARTED, failed({ freesSlots: true }));
}

/** A call sleeps with a permit that it has just got. Another waits for its slot again. */
async function resumedCall(calls: LoopedPartition): Promise<void> {
  await calls.invoke("sleeping", {});
  await calls.attempt("sleeping", PIN, acquire(1, "tokens", 1));
  await calls.attempt("sleeping", suspend(9));
  await calls.invoke("resumed", under("full"));
  await calls.attempt("resumed", PIN, STARTED, suspend(9));
  await calls.invoke("full-holder", under("full"));
  const invocationId = local("resumed");
  await calls.apply({ kind: "cancel-invocation", invocationId, requestId: undefined });
}

/** A home in another partition queues two tickets with a delay. A third send has no answer yet. */
async function receipts(partition: TestPartition): Promise<void> {
  for (const [at, delay] of (
    [{ isBehind: true }, { lacks: ["tokens", 10] }, undefined] as const
  ).entries()) {
    const targetId = local(`sent-${at}`);
    const send = { ...under("elsewhere"), mode: "send" } as const;
    await partition.apply(invoke(targetId, send, requestId(90 + at)));
    if (delay === undefined) return;
    const claims = await partition.read((state) => state.limits.claims.get(targetId));
    const number = assertPresent(claims?.awaited, "the call waits for its ticket");
    const message = { kind: "queue-ticket", targetId, number, ...delay } as const;
    const items = [{ sequence: at + 1, message }];
    await partition.apply({ kind: "deliver", producer: OTHER_HOME, items });
  }
}

/** A send that nobody waits for keeps the refusal of another partition's budget as its result. */
async function refusedByBudget(calls: LoopedPartition): Promise<void> {
  const { partition } = calls;
  const targetId = local("over-budget");
  await partition.apply(invoke(targetId, { ...under("elsewhere"), mode: "send" }));
  const claims = await partition.read((state) => state.limits.claims.get(targetId));
  const number = assertPresent(claims?.awaited, "the call waits for its ticket");
  const amounts = { unit: "tokens", amount: 100, left: 7, per: "day" } as const;
  const budget = { level: "elsewhere", ...amounts, resetsAtMs: partition.nowMs + DAY_MS };
  const refusal = { cause: "budget", message: "spent", retryAfterMs: DAY_MS, budget } as const;
  const message = { kind: "refuse-ticket", targetId, number, ...refusal } as const;
  await partition.apply({
    kind: "deliver",
    producer: OTHER_HOME,
    items: [{ sequence: 9, message }],
  });
}

/** Budgets refuse the retries of a step and of a call, and one tenant closes a level in vain. */
async function isolatedFailures(calls: LoopedPartition): Promise<void> {
  await setRule(calls, { isolatesFailures: true });
  const ordered = { ...PIN, libraryOrder: "2" };
  for (const [name, pin] of Object.entries({ told: ordered, cancelled: PIN })) {
    await calls.invoke(name, {});
    await calls.attempt(name, pin, stepPermit(1, `refusing/${name}`, 60));
    await calls.attempt(name, STARTED, run(2), failed(), ASK);
  }
  await calls.invoke("unstarted", {});
  await calls.attempt("unstarted", ordered, stepPermit(1, "refusing/unstarted", 60));
  await calls.invoke("refused-by-provider", under("provider/a"));
  await calls.attempt("refused-by-provider", failed({ word: "429", concerns: "handler" }));
  calls.partition.nowMs += LEASE_MS;
  await calls.invoke("contradicting", under("provider/b"));
  await calls.attempt("contradicting", PIN, output(), END);
  await calls.attempt("refused-by-provider", ASK);
  await calls.invoke("billable", under("provider", "c", tokens(1)));
  await calls.attempt("billable", PIN, run(1));
  await calls.apply({
    kind: "cancel-invocation",
    invocationId: local("billable"),
    requestId: undefined,
  });
}
