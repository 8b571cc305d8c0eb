// Groups whose runs ask a limit.

import { expect, test } from "vitest";
import { groupedCall } from "#fixtures/grouped-calls";
import { daily, tokens } from "#fixtures/limit-events";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { invoke, KEPT, NOT_KEPT, requestId, workflowTarget } from "#fixtures/partition-commands";
import { GroupCluster, idOf } from "./group-cluster.ts";

const flow = { limit: "model", cost: [] } as const;
const RECORD = { flow, invokedBy: { kind: "subscription", subscriptionId: "sub_1" } } as const;

/** The limit refuses every call that may be refused. */
async function withFullLimit(): Promise<GroupCluster> {
  const rules = [limitRule("model", { concurrency: 1, maxWaiting: 0 }), WAIT_RULE];
  const cluster = await GroupCluster.start(3, rules);
  await cluster.call("holder", {}, "0", { flow });
  return cluster;
}

test("a limit does not refuse a batch that has a record of a subscription", async () => {
  const cluster = await withFullLimit();
  const batch = { batch: "max=2, max-wait=1s" };
  await cluster.call("a", batch, "[1]", { flow });
  await cluster.call("b", batch, "[2]", RECORD);
  await cluster.finishAll();

  expect(await cluster.inputs()).toEqual(["[1,2]"]);
  await cluster.finishAll();
  expect([cluster.answerOf("a"), cluster.answerOf("b")]).toEqual(["[1]", "[2]"]);
  expect(await cluster.leftovers()).toEqual([]);
});

test("a record of a subscription runs if a limit refuses the call after it", async () => {
  const cluster = await withFullLimit();
  const debounce = { debounce: "quiet=1s" };
  await cluster.call("a", debounce, "1", { flow });
  await cluster.call("b", debounce, "2", RECORD);
  await cluster.call("c", debounce, "3", { flow });
  await cluster.advance(1_000);
  await cluster.finishAll();

  expect(await cluster.inputs()).toEqual(["2"]);
  await cluster.finishAll();
  const refused = expect.stringMatching(/^429/);
  expect([..."abc"].map((name) => cluster.answerOf(name))).toEqual([refused, "2", refused]);
  expect(await cluster.leftovers()).toEqual([]);
});

test("the repeat of a batched call that a limit has refused hears that it never ran", async () => {
  const cluster = await withFullLimit();
  const change = { flow, retention: NOT_KEPT };
  const request = groupedCall(idOf("a"), { batch: "max=1, max-wait=1s" }, "[1]", change);
  const partition = cluster.plain.of(request.id);
  const sent = { request, mode: "call", requestId: requestId(1, partition.epoch) } as const;
  for (const _ of ["first", "again"]) {
    await cluster.apply(partition, { kind: "invoke", ...sent, submission: "" });
    await cluster.settle();
  }

  expect(cluster.answerOf("a")).toMatch(/^429 .* and 429 /);
});

test("a restart that takes the result of its group gives up its permits", async () => {
  const cluster = await GroupCluster.start(1);
  const partition = cluster.plain.of(idOf("a"));
  await cluster.call("a", { singleton: "join" });
  await cluster.finishAll();
  await cluster.submit(groupedCall(idOf("b"), { singleton: "join" }, "2"));
  const permit = { name: "a.1", path: "model", cost: [], priority: 3, completionId: undefined };
  const ids = { invocationId: idOf("a"), newInvocationId: idOf("again"), requestId: undefined };
  const how = { from: 0, pinChange: { kind: "keep" }, retention: KEPT, permits: [permit] } as const;
  await cluster.apply(partition, { kind: "restart-invocation", ...ids, ...how });
  await cluster.finishAll();

  expect(await partition.status(idOf("again"))).toBe("completed");
  expect(await partition.read((state) => state.limits.claims.get(idOf("again")))).toBeUndefined();
});

const BUDGET = limitRule("model", { budgets: daily(10) });
const RATE = limitRule("model", { rates: [{ unit: "tokens", count: 10, periodMs: 1_000 }] });

async function gatherCosts(cluster: GroupCluster, ...costs: readonly number[]): Promise<void> {
  for (const [index, cost] of costs.entries()) {
    const change = { flow: { limit: "model", cost: tokens(cost) } };
    await cluster.call(`${index}`, { batch: "max-wait=2s" }, `[${index}]`, change);
  }
}

/** The number of calls and the cost of each batch that runs or waits for its limit. */
async function batchesIn(cluster: GroupCluster): Promise<readonly (readonly number[])[]> {
  const groups = (await cluster.unfinished()).map(([, { metadata }]) => metadata.flow);
  const batches = groups.filter((flow) => flow?.group?.parts.length);
  return batches.map((flow) => [flow?.group?.parts.length ?? 0, flow?.cost[0]?.[1] ?? 0]).sort();
}

test.each([BUDGET, RATE])("a batch is cut to fit a rule that came meanwhile", async (rule) => {
  const cluster = await GroupCluster.start();
  await gatherCosts(cluster, 4, 6, 1, 3, 3, 10);
  await cluster.plain.applyEverywhere({ kind: "update-rules", rules: [rule, WAIT_RULE] });

  await cluster.advance(2_000);

  expect((await batchesIn(cluster)).join(" ")).toBe("1,10 2,10 3,7");
  expect(cluster.answers.size).toBe(0);
});

test("a call that can never fit fails alone, and keeps that result", async () => {
  const cluster = await GroupCluster.start(3, [BUDGET, WAIT_RULE]);
  await gatherCosts(cluster, 1, 11, 1);
  await cluster.advance(2_000);
  await cluster.finishAll();

  const answers = ["0", "1", "2"].map((name) => cluster.answerOf(name));
  expect(answers).toEqual(["[0]", expect.stringMatching(/^400 .* 11 tokens/), "[2]"]);
  expect(await cluster.statusOf("1")).toMatchObject({ result: { failure: { code: 400 } } });
  expect(await cluster.leftovers()).toEqual([]);
});

test("in format 5, a limit that refuses a batch refuses all its calls, and keeps none", async () => {
  const cluster = await GroupCluster.start(3, [RATE]);
  await gatherCosts(cluster, 6, 6);
  await cluster.advance(2_000);

  expect(cluster.answerOf("1")).toMatch(/^400 .*12/);
  expect(await cluster.statusOf("0")).toBeUndefined();
  expect(await cluster.leftovers()).toEqual([]);
});

test.each([{ debounce: "quiet=1s" }, { singleton: "next" }])(
  "with %j, a run is as urgent as its most urgent call",
  async (texts) => {
    const cluster = await GroupCluster.start();
    for (const [name, priority] of Object.entries({ a: undefined, b: 1, c: 5 })) {
      await cluster.call(name, texts, "1", { flow: { cost: [], priority } });
    }
    await cluster.finishAll();
    await cluster.advance(1_000);

    const running = { kind: "invoked", metadata: { flow: { priority: 1 } } };
    expect(await cluster.statusOf("c")).toMatchObject(running);
  },
);

test("a workflow that a limit refuses after its acceptance has a result, and can run later", async () => {
  const cluster = await withFullLimit();
  const send = invoke(idOf("flow"), { target: workflowTarget(), flow, mode: "send" });
  await cluster.apply(cluster.plain.of(idOf("flow")), send);
  await cluster.settle();
  expect(await cluster.statusOf("flow")).toMatchObject({ result: { failure: { code: 429 } } });

  await cluster.finishAll();
  await cluster.apply(cluster.plain.of(idOf("flow")), send);
  await cluster.settle();

  expect(await cluster.statusOf("flow")).toMatchObject({ kind: "invoked" });
});
