// Method: whole nodes under virtual time, changed by the services that operators' commands call.
import { expect, test } from "vitest";
import type { StatusReply } from "#cluster";
import { findNotices } from "#core/cluster-status/index";
import { AccountCluster, codesOf } from "./nodes/account-cluster.ts";

const nodeCount = ({ servers }: AccountCluster) => servers[0].cluster?.membership.nodes().length;

test("a single node that grows says that its only copies are spread, until they are not", async () => {
  const trial = await AccountCluster.start(1, { nodeCopies: 1 });
  await trial.world.runFor(10_000);
  expect(trial.servers.flatMap(codesOf)).toEqual([]);

  trial.cluster.grow();
  trial.cluster.grow();
  await trial.world.runFor(20_000);
  expect(trial.servers.flatMap(({ run }) => run?.conditions.list())).toMatchObject([
    { code: "SINGLE_COPIES", action: expect.stringContaining("stet config set --replication 2") },
  ]);

  await trial.operate("config.set", { nodeCopies: 2 });
  await trial.world.runFor(10_000);
  expect(trial.servers.flatMap(codesOf)).toEqual([]);
});

test.each([1, 2])(
  "a single machine of %i nodes takes its default-replication as it grows",
  async (threads) => {
    const trial = await AccountCluster.start(1, { threads });
    await trial.operate("config.set", { nodeCopies: 1 });

    trial.cluster.grow();
    trial.cluster.grow();
    await trial.world.runFor(40_000);

    expect(await trial.operate("config.get")).toMatchObject({ replication: { nodeCopies: 2 } });
    for (const server of trial.servers.slice(0, threads)) server.crash();
    await trial.callAll(trial.servers[2]);
  },
);

test.each([
  [3, ["The loss of either of the 2 nodes stops calls: a replication of 2 needs 3 to survive one"]],
  [4, []],
])("a dead one of %i nodes is removed at once", async (count, notices) => {
  const trial = await AccountCluster.start(count);
  const [first, , dead] = trial.servers;
  const { nodeId } = dead;
  dead.crash();
  await trial.world.runFor(3_000);

  expect(await trial.operate("nodes.remove", { nodeId })).toEqual({ nodeId });

  expect(nodeCount(trial)).toBe(count - 1);
  await trial.callAll(first);
  const status = (await trial.operate("cluster.status")) as StatusReply;
  expect(findNotices(status).map(({ message }) => message)).toEqual(notices);
  expect(status.nodes[0]?.report?.electionMs).toBe(800);
});

test("the nodes of a dead machine are removed one by one, the last only by force if it is needed", async () => {
  const trial = await AccountCluster.start(3, { threads: 2, nodeCopies: 3 });
  const dead = trial.servers.slice(4);
  const [first, last] = dead.map(({ nodeId }) => ({ nodeId }));
  await trial.world.runFor(10_000);
  for (const server of dead) server.crash();
  await trial.world.runFor(3_000);

  expect(await trial.operate("nodes.remove", first)).toEqual(first);
  await expect(trial.operate("nodes.remove", last)).rejects.toThrow("3 replicas need as many");
  expect(await trial.operate("nodes.remove", { ...last, force: true })).toEqual(last);

  expect(nodeCount(trial)).toBe(4);
  await trial.callAll(trial.servers[0]);
});

test("a dead node with the only copy of a partition is not removed", async () => {
  const trial = await AccountCluster.start(3, { nodeCopies: 1 });
  const [first, , dead] = trial.servers;
  await trial.world.runUntil(() => dead.host?.partitionIds.length === 1, 30_000, "a replica");
  await trial.world.runFor(5_000);
  dead.crash();
  await trial.world.runFor(3_000);

  const removed = trial.operate("nodes.remove", { nodeId: dead.nodeId });

  await expect(removed).rejects.toThrow("have no majority without it");
  dead.start();
  await trial.callAll(first, 30_000);
});
