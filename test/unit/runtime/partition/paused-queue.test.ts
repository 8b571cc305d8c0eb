// A paused queue stays paused with the next leader, which lets it go on when it is resumed.
import { expect, test } from "vitest";
import { queueIdOf } from "#core/model/index";
import { type PartitionRule, pauseRuleOfQueue } from "#core/state-machine/index";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";

test("a new leader starts nothing in a paused queue, until it is resumed", async () => {
  const cluster = await FakeCluster.start({ replicas: [1, 2] });
  const group = cluster.group(0);
  const id = idIn(0, "held");
  const content = request(id, { target: target({ handler: "hold" }) });
  const setRules = async (rules: readonly PartitionRule[]) => {
    for (const nodeId of [1, 2]) cluster.node(nodeId).host.updateRules(rules);
    await group.settled();
  };
  const status = async (nodeId: number) => {
    const store = cluster.node(nodeId).host.processor(0)?.store;
    return store?.read((state) => state.invocations.get(id)?.kind);
  };
  const pause = pauseRuleOfQueue(queueIdOf(content));

  await setRules(pause === undefined ? [] : [pause]);
  const asked = { kind: "append-invocation", request: content, mode: "send", fresh: true } as const;
  await cluster.node(1).host.request(id, asked);
  await group.elect(2);
  await group.settled();

  expect([await status(1), await status(2)]).toEqual(["inboxed", "inboxed"]);
  await setRules([]);
  await cluster.node(2).invoker.whenRunning(id);
  expect(cluster.node(1).invoker.status(id)).toBeUndefined();
  await cluster.close();
});
