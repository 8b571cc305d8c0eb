// Method: time is virtual. The budgets of the caches are far from full.
import { expect, onTestFinished, test } from "vitest";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { NOT_KEPT, request } from "#fixtures/partition-commands";
import { TurnTime } from "#fixtures/turn-time";

test("a node at rest forgets a call that has left no row, and keeps a row in use", async () => {
  const time = new TurnTime();
  const cluster = await FakeCluster.start({ partitionCount: 1, replicas: [1], time });
  onTestFinished(() => cluster.close());
  const { host } = cluster.node(1);
  host.start();
  const [unused, used] = [idIn(0, "unused"), idIn(0, "used")];
  for (const id of [unused, used]) {
    const call = { request: request(id, { retention: NOT_KEPT }), fresh: true };
    await host.request(id, { kind: "append-invocation", mode: "call", ...call });
  }
  const invocations = host.processor(0)?.store.invocations;
  expect(invocations?.isLoaded(unused)).toBe(true);
  await cluster.pass(1_000);

  for (let round = 0; round < 3; round++) {
    time.skip(5 * 60_000);
    await cluster.pass(10);
    expect(invocations?.isLoaded(used)).toBe(true);
  }

  expect(invocations?.isLoaded(unused)).toBe(false);
  expect(cluster.errors).toEqual([]);
});
