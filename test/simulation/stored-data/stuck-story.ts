/**
 * The chapter of the story with calls that flow control of format 5 leaves stuck. The partition
 * is also the home of their limits, so its rows have both sides of each ticket.
 */
import { type AttemptEvent, queueNumberOf } from "#core/model/index";
import { limitRule, permitCall } from "#fixtures/limit-partitions";
import { effectsOf, type TestPartition } from "#fixtures/partition";
import { command, END, local, output, PIN, suspend, target } from "#fixtures/partition-commands";
import { LoopedPartition } from "./looped-partition.ts";

const RULES = [
  limitRule("open", { concurrency: 1 }),
  limitRule("tenant", { concurrency: 1 }),
  limitRule("shared", { concurrency: 1 }),
  limitRule("gpu", { concurrency: 1 }),
  limitRule("quota", { budgets: [{ unit: "tokens", count: 1_000, per: "day", offsets: [] }] }),
];

/** No other chapter delivers as this partition. */
const PRODUCER = 41;
const FLOW = { cost: [], priority: undefined, group: undefined, isScopeFirst: undefined };
const STARTED = { kind: "started", upTo: 2 ** 40 } as const;

export async function stuckCalls(partition: TestPartition): Promise<void> {
  const calls = new LoopedPartition(partition, PRODUCER);
  const held = { target: target({ scope: "held" }), limitKey: undefined };
  const queue = queueNumberOf({ id: local("stuck-paused"), ...held });
  const others = await partition.read((state) => state.rules());
  const rules = [...RULES, ...others.filter(({ kind }) => kind !== "limit")];
  // A paused queue is all that still waits in order of arrival.
  await calls.apply({
    kind: "update-rules",
    rules: [...rules, { kind: "pause", path: `#${queue}` }],
  });
  await calls.invoke("stuck-paused", held);
  await deadlock(calls);
  await unclaimedPermit(calls);
  await blockedBudget(calls);
}

/** One call has the permit and needs the scope's slot, and the other has the slot. */
async function deadlock(calls: LoopedPartition): Promise<void> {
  const scoped = { target: target({ scope: "tenant" }) };
  await calls.invoke("stuck-permit", scoped);
  await calls.attempt("stuck-permit", PIN, STARTED, acquire("shared"));
  const sleep = command({
    kind: "sleep",
    wakeUpTimeMs: calls.partition.nowMs + 10,
    completionId: 2,
  });
  const effects = await calls.attempt("stuck-permit", sleep, suspend(2));
  const flow = { ...FLOW, limit: "shared", isScopeFirst: true };
  await calls.invoke("stuck-limit", { ...scoped, flow });
  calls.partition.nowMs += 10;
  const timers = effectsOf(effects, "set-timer").map(({ timer }) => timer);
  await calls.apply({ kind: "fire-timers", timers });
}

/** Two handlers are cancelled in `acquire` and clean up. One of them then gets the permit. */
async function unclaimedPermit(calls: LoopedPartition): Promise<void> {
  for (const name of ["gpu-holder", "gpu-granted", "gpu-asking", "gpu-waiting"]) {
    await calls.invoke(name, {});
    await calls.attempt(name, PIN, acquire("gpu"));
  }
  for (const name of ["gpu-granted", "gpu-asking"]) {
    const invocationId = local(name);
    await calls.apply({ kind: "cancel-invocation", invocationId, requestId: undefined });
  }
  await calls.attempt("gpu-holder", output(), END);
}

/** A call that needs the whole budget holds up one that would fit. */
async function blockedBudget(calls: LoopedPartition): Promise<void> {
  const costing = (tokens: number) => ({
    flow: { ...FLOW, limit: "quota", cost: [["tokens", tokens]] as const },
  });
  await calls.invoke("quota-first", costing(100));
  await calls.attempt("quota-first", PIN, STARTED, output(), END);
  await calls.invoke("quota-large", costing(1_000));
  await calls.invoke("quota-small", costing(1));
}

function acquire(limit: string): AttemptEvent {
  return permitCall({ kind: "acquire", limit, cost: [], priority: undefined }, 1);
}
