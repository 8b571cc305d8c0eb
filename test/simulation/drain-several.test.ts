// Method: whole nodes under virtual time, mostly two on each of three machines.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { OperatorReplies } from "#cluster";
import { AccountCluster } from "./nodes/account-cluster.ts";
import type { SimServer } from "./nodes/sim-server.ts";

async function start() {
  const trial = await AccountCluster.start(3, { threads: 2, partitionCount: 6 });
  await trial.world.runFor(5_000);
  const drain = ([nodeId, ...otherNodeIds]: readonly unknown[]) =>
    trial.operate("nodes.setWorkerState", { nodeId, otherNodeIds, workerState: "draining" });
  const states = async () => {
    const { nodes } = (await trial.operate("nodes.list")) as { nodes: { workerState: string }[] };
    return new Set(nodes.map(({ workerState }) => workerState));
  };
  return { trial, drain, states, nodeIds: trial.servers.map(({ nodeId }) => nodeId) };
}

/** Does as the manual says: it stops the nodes as soon as they count as empty. */
async function drainAndStop(trial: AccountCluster, leaving: readonly SimServer[]): Promise<void> {
  const ids = leaving.map(({ nodeId }) => nodeId);
  const [nodeId, ...otherNodeIds] = ids;
  const isBusy = async () => {
    const { nodes } = (await trial.operate("nodes.list")) as OperatorReplies["nodes.list"];
    return nodes.some((it) => ids.includes(it.nodeId) && (it.replicas > 0 || it.isVoteNeeded));
  };
  await trial.operate("nodes.setWorkerState", { nodeId, otherNodeIds, workerState: "draining" });
  for (let round = 0; await isBusy(); round++) {
    expect(round).toBeLessThan(600);
    await trial.world.runFor(100);
  }
  for (const server of leaving) server.crash();
  await trial.world.runFor(5_000);
}

test("a drain of a machine's nodes gives none of them a replica of another", async () => {
  const { trial, drain, nodeIds } = await start();
  const drained = trial.servers.slice(4);
  const replicas = () =>
    drained.flatMap(({ name, host }) => host?.partitionIds.map((id) => `${name} ${id}`) ?? []);
  const seen = new Set(replicas());
  expect(seen.size).toBe(6);

  await drain(nodeIds.slice(4));
  const isEmpty = () => {
    for (const replica of replicas()) seen.add(replica);
    return replicas().length === 0;
  };
  await trial.world.runUntil(isEmpty, 60_000, "the drain's end");

  expect(seen.size).toBe(6);
  await trial.callAll(trial.servers[0]);
});

test.for([
  ["REPLICATION_UNSATISFIABLE", (nodeIds: number[]) => nodeIds.slice(2)],
  ["NODE_UNKNOWN", (nodeIds: number[]) => [nodeIds[5], 99]],
  ["INVALID_REQUEST", (nodeIds: number[]) => [nodeIds[5], "N2"]],
] as const)("a drain that is refused with %s drains no node", async ([code, choose]) => {
  const { drain, states, nodeIds } = await start();

  await expect(drain(choose(nodeIds))).rejects.toMatchObject({ code });

  expect(await states()).toEqual(new Set(["active"]));
});

test.for([
  { machines: 2, staying: 1, threads: 1, nodeCopies: 1 },
  { machines: 3, staying: 1, threads: 1, nodeCopies: 1 },
  { machines: 3, staying: 1, threads: 2, nodeCopies: 1 },
  { machines: 5, staying: 2, threads: 1, nodeCopies: 1 },
  { machines: 6, staying: 3, threads: 1, nodeCopies: 2 },
])(
  "all but $staying of $machines machines with $threads nodes can stop once they are empty",
  async ({ machines, staying, ...settings }) => {
    const trial = await AccountCluster.start(machines, { ...settings, partitionCount: 2 });
    await trial.world.runFor(20_000);
    const leaving = trial.servers.slice(0, -staying * settings.threads);

    await drainAndStop(trial, leaving);

    for (const { nodeId } of leaving) await trial.operate("nodes.remove", { nodeId });
    const { nodes } = (await trial.operate("nodes.list")) as OperatorReplies["nodes.list"];
    expect(nodes).toHaveLength(staying * settings.threads);
    await trial.callAll(assertPresent(trial.servers.at(-1), "a node stays"));
  },
);

test.for([4, 5, 6])(
  "%i machines shrink to one by one drain after the other, before any is removed",
  async (machines) => {
    const trial = await AccountCluster.start(machines, { nodeCopies: 1, partitionCount: 2 });
    await trial.world.runFor(20_000);
    const [staying, ...leaving] = trial.servers;

    for (const server of leaving.toReversed()) await drainAndStop(trial, [server]);

    for (const { nodeId } of leaving) await trial.operate("nodes.remove", { nodeId });
    await trial.callAll(staying);
  },
);

test("drained nodes keep their votes while the node that stays is down", async () => {
  const trial = await AccountCluster.start(3, { nodeCopies: 1, partitionCount: 2 });
  await trial.world.runFor(20_000);
  const [nodeId, ...otherNodeIds] = trial.servers.slice(0, 2).map((server) => server.nodeId);
  const staying = assertPresent(trial.servers[2], "a node stays");
  const neededLater = async () => {
    await trial.world.runFor(20_000);
    const { nodes } = (await trial.operate("nodes.list")) as OperatorReplies["nodes.list"];
    return nodes.flatMap((node) => (node.isVoteNeeded ? [node.nodeId] : []));
  };
  staying.crash();
  await trial.world.runFor(5_000);

  await trial.operate("nodes.setWorkerState", { nodeId, otherNodeIds, workerState: "draining" });
  expect(new Set(await neededLater())).toEqual(new Set([nodeId, ...otherNodeIds]));
  staying.start();

  expect(await neededLater()).toEqual([]);
});
