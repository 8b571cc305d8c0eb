// Method: whole nodes under virtual time, mostly two on each of three machines.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { OperatorReplies } from "#cluster";
import { AccountCluster } from "./nodes/account-cluster.ts";
import type { SimServer } from "./nodes/sim-server.ts";

async function start() {
  const trial = await AccountCluster.start(3, { threads: 2, partitionCount: 6 });
  await trial.world.runFor(5_000);
  const states = async () => {
    const { nodes } = (await trial.operate("nodes.list")) as { nodes: { workerState: string }[] };
    return new Set(nodes.map(({ workerState }) => workerState));
  };
  return { trial, states, nodeIds: trial.servers.map(({ nodeId }) => nodeId) };
}

const serverOf = (trial: AccountCluster, id: number) =>
  assertPresent(
    trial.servers.find(({ nodeId }) => nodeId === id),
    "the node exists",
  );

const setState = (trial: AccountCluster, ids: readonly unknown[], workerState: string) =>
  trial.operate("nodes.setWorkerState", {
    nodeId: ids[0],
    otherNodeIds: ids.slice(1),
    workerState,
  });

const listNodes = async (trial: AccountCluster) =>
  ((await trial.operate("nodes.list")) as OperatorReplies["nodes.list"]).nodes;

const neededVotes = async (trial: AccountCluster) =>
  (await listNodes(trial)).flatMap((node) => (node.isVoteNeeded ? [node.nodeId] : []));

/** Resolves as soon as the nodes count as empty, which is when the manual lets them stop. */
async function drain(trial: AccountCluster, leaving: readonly SimServer[]): Promise<void> {
  const ids = leaving.map(({ nodeId }) => nodeId);
  const isBusy = async () =>
    (await listNodes(trial)).some(
      (node) => ids.includes(node.nodeId) && (node.replicas > 0 || node.isVoteNeeded),
    );
  await setState(trial, ids, "draining");
  for (let round = 0; await isBusy(); round++) {
    expect(round).toBeLessThan(600);
    await trial.world.runFor(100);
  }
}

async function drainAndStop(trial: AccountCluster, leaving: readonly SimServer[]): Promise<void> {
  await drain(trial, leaving);
  for (const server of leaving) server.crash();
  await trial.world.runFor(5_000);
}

test("a drain of a machine's nodes gives none of them a replica of another", async () => {
  const { trial, nodeIds } = await start();
  const drained = trial.servers.slice(4);
  const replicas = () =>
    drained.flatMap(({ name, host }) => host?.partitionIds.map((id) => `${name} ${id}`) ?? []);
  const seen = new Set(replicas());
  expect(seen.size).toBe(6);

  await setState(trial, nodeIds.slice(4), "draining");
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
  const { trial, states, nodeIds } = await start();

  await expect(setState(trial, choose(nodeIds), "draining")).rejects.toMatchObject({ code });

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
    expect(await listNodes(trial)).toHaveLength(staying * settings.threads);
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
    return neededVotes(trial);
  };
  staying.crash();
  await trial.world.runFor(5_000);

  await trial.operate("nodes.setWorkerState", { nodeId, otherNodeIds, workerState: "draining" });
  expect(new Set(await neededLater())).toEqual(new Set([nodeId, ...otherNodeIds]));
  staying.start();

  expect(await neededLater()).toEqual([]);
});

test("a drain waits while its node is needed beside a voter that is down", async () => {
  const trial = await AccountCluster.start(3, { nodeCopies: 1, partitionCount: 2 });
  await trial.world.runFor(20_000);
  const [drained, down] = [serverOf(trial, 1), serverOf(trial, 3)];
  down.crash();
  await trial.world.runFor(10_000);

  await setState(trial, [1], "draining");
  await trial.world.runFor(60_000);
  expect(await neededVotes(trial)).toEqual([1]);

  down.start();
  await drainAndStop(trial, [drained]);
  await trial.operate("nodes.remove", { nodeId: 1 });
});

test.for([
  { machines: 4, staying: 1, nodeCopies: 1 },
  { machines: 6, staying: 2, nodeCopies: 2 },
])("an undrain gives no vote back to the empty ones of $machines machines", async (layout) => {
  const { machines, staying, nodeCopies } = layout;
  const trial = await AccountCluster.start(machines, { nodeCopies, partitionCount: 2 });
  await trial.world.runFor(20_000);
  const leaving = trial.servers.filter(({ nodeId }) => nodeId > staying && nodeId < machines);
  const returning = serverOf(trial, machines);
  await drain(trial, [...leaving, returning]);
  returning.crash();
  await trial.world.runFor(10_000);

  await setState(trial, [machines], "active");
  await trial.world.runFor(10_000);
  for (const server of leaving) server.crash();
  returning.start();
  await trial.world.runFor(60_000);

  await trial.operate("nodes.remove", { nodeId: staying + 1 });
  await trial.callAll(returning);
});

test("a drain does not wait for a drained learner that has stopped", async () => {
  const timing = { provisionWaitMs: 2_000, replicaDeadAfterMs: 20_000 };
  const trial = await AccountCluster.start(6, { nodeCopies: 1, partitionCount: 2, timing });
  await trial.world.runFor(20_000);
  // N2, N3 and N4 vote. Then the voter N3 and the learner N1 stop for good.
  await setState(trial, [1, 5, 6], "disabled");
  await trial.world.runFor(10_000);
  await drainAndStop(trial, [serverOf(trial, 3)]);
  serverOf(trial, 1).crash();
  await trial.world.runFor(30_000);
  await setState(trial, [1], "draining");
  await setState(trial, [5, 6], "active");

  await drainAndStop(trial, [serverOf(trial, 2)]);

  await trial.operate("nodes.remove", { nodeId: 2 });
  await trial.callAll(serverOf(trial, 4));
});
