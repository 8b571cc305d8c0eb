// Groups whose runs ask a limit.

import { expect, test } from "vitest";
import { groupedCall } from "#fixtures/grouped-calls";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { KEPT, NOT_KEPT, requestId } from "#fixtures/partition-commands";
import { GroupCluster, idOf } from "./group-cluster.ts";

const flow = { limit: "model", cost: [] } as const;
const RECORD = { flow, invokedBy: { kind: "subscription", subscriptionId: "sub_1" } } as const;

/** The limit refuses every call that may be refused. */
async function withFullLimit(): Promise<GroupCluster> {
  const cluster = await GroupCluster.start();
  const rules = [limitRule("model", { concurrency: 1, maxWaiting: 0 }), WAIT_RULE];
  await cluster.plain.applyEverywhere({ kind: "update-rules", rules });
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
