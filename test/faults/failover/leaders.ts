/** Who leads which partition, and whether a cluster has recovered, as each server tells it. */
import { setTimeout as sleep } from "node:timers/promises";
import { ClusterClient } from "#cli/operator/cluster-client";
import { verifyPartitions } from "#cli/operator/commands/partitions";
import { openOperatorTransport } from "#cli/operator/operator-calls";
import type { StatusReply } from "#cluster";
import type { VerifiedPartition } from "#core/api-types/operators";
import type { ClusterNode, TestCluster } from "./cluster.ts";

/** Then a node counts as frozen, and the next one is asked. */
const CALL_TIMEOUT_MS = 2_000;
/** For a node that has taken the connection. */
const ANSWER_TIMEOUT_MS = 30_000;
/** A node compares its partitions one after the other; operators wait for it even longer. */
const VERIFY_TIMEOUT_MS = 120_000;
/** The original moves leaders for a while after all nodes are up. */
const ORACLE_QUIET_MS = 3_000;
/** Entries that a follower may lack while clients are at work. */
const LAG_MAX = 200;
/** A replication of 2 takes this many replicas. */
const REPLICAS_MAX = 3;
/** Attempts to spread leaders, which others may move at the same time; then they stay. */
const SPREAD_ROUNDS_MAX = 10;
const SPREAD_PAUSE_MS = 300;

/** Index of the node that leads, by partition. Nodes that do not run are not asked. */
export function findLeaders(
  cluster: TestCluster,
  broken?: number,
): Promise<ReadonlyMap<number, number>> {
  return cluster.target === "stet" ? stetLeaders(cluster, broken) : oracleLeaders(cluster);
}

/** A number that grows by one or more whenever a partition gets a leader. */
export async function countElections(cluster: TestCluster): Promise<number> {
  if (cluster.target === "stet") {
    return (await readStatus(cluster)).partitions.reduce((sum, { term = 0 }) => sum + term, 0);
  }
  const logs = cluster.nodes.map(({ process }) => process.log).join("");
  return logs.split("became leader of epoch").length - 1;
}

/** Why a cluster is not at full strength; `undefined` when it is. */
export function isSettled(cluster: TestCluster): Promise<string | undefined> {
  return cluster.target === "stet" ? isStetSettled(cluster) : isOracleSettled(cluster);
}

/**
 * Spreads leaders evenly, as they would be some minutes later; resolves when they are. The original
 * does it by itself before it counts as settled.
 */
export async function spreadLeaders(cluster: TestCluster): Promise<void> {
  if (cluster.target !== "stet") return;
  for (let round = 0; round < SPREAD_ROUNDS_MAX; round++) {
    const { partitions, nodes } = await readStatus(cluster);
    const loads = new Map(nodes.map(({ nodeId }) => [nodeId, 0]));
    for (const { leaderNode = 0 } of partitions) {
      loads.set(leaderNode, (loads.get(leaderNode) ?? 0) + 1);
    }
    const moves: LeaderMove[] = [];
    for (const { partitionId, leaderNode = 0, members } of partitions) {
      // With threads, only one node of each machine has a replica.
      const holders = [...loads].filter(([id]) => members.some(({ nodeId }) => nodeId === id));
      const [least] = holders.toSorted((left, right) => left[1] - right[1]);
      const load = loads.get(leaderNode) ?? 0;
      if (least === undefined || load - least[1] < 2) continue;
      moves.push({ partitionId, nodeId: least[0] });
      loads.set(leaderNode, load - 1).set(least[0], least[1] + 1);
    }
    if (moves.length === 0) return;
    await transfer(cluster, moves);
    await sleep(SPREAD_PAUSE_MS);
  }
}

/** Has the replicas of all partitions compared, as an operator would. */
export function verifyReplicas(
  cluster: TestCluster,
  timeoutMs = VERIFY_TIMEOUT_MS,
  ids: readonly number[] = [],
): Promise<readonly VerifiedPartition[]> {
  return ask(cluster, (client) => verifyPartitions(client, ids), timeoutMs);
}

/** Says that an upgrade is over. Returns the format in which the nodes write from then on. */
export async function finishUpgrade(cluster: TestCluster): Promise<number> {
  const reply = await ask(cluster, (client) => client.call("cluster.finishUpgrade"));
  return reply.format;
}

/** Hands every partition to another node, as far as that is possible now. Only for Stet. */
export async function shuffleLeaders(
  cluster: TestCluster,
  random: (bound: number) => number,
): Promise<void> {
  const { partitions, nodes } = await readStatus(cluster);
  const moves = partitions.flatMap(({ partitionId, leaderNode }) => {
    const others = nodes.filter(({ nodeId }) => nodeId !== leaderNode);
    const next = others[random(others.length)];
    return next === undefined ? [] : [{ partitionId, nodeId: next.nodeId }];
  });
  await transfer(cluster, moves);
}

interface LeaderMove {
  readonly partitionId: number;
  readonly nodeId: number;
}

/** Resolves when each move is done or refused. */
async function transfer(cluster: TestCluster, moves: readonly LeaderMove[]): Promise<void> {
  await ask(cluster, (client) =>
    Promise.allSettled(moves.map((move) => client.call("partitions.transfer", move))),
  );
}

async function stetLeaders(
  cluster: TestCluster,
  broken?: number,
): Promise<ReadonlyMap<number, number>> {
  const asked = cluster.nodes.filter(({ index }) => index !== broken);
  const { partitions, nodes } = await readStatus({ nodes: asked });
  const leaders = new Map<number, number>();
  for (const { partitionId, leaderNode } of partitions) {
    const name = nodes.find(({ nodeId }) => nodeId === leaderNode)?.nodeName;
    // With worker.threads, the further nodes of the machine n1 are called n1.2, n1.3 and so on.
    const machine = name?.split(".")[0];
    const index = cluster.nodes.findIndex((node) => node.name === machine);
    if (index >= 0) leaders.set(partitionId, index);
  }
  return leaders;
}

async function isStetSettled(cluster: TestCluster): Promise<string | undefined> {
  const { nodes, partitions, metadata } = await readStatus(cluster);
  if (nodes.length !== cluster.threadCount) return `${nodes.length} nodes`;
  const down = nodes.find(({ isAlive, report }) => !isAlive || report === undefined);
  if (down !== undefined) return `${down.nodeName} is down`;
  const replicas = Math.min(cluster.nodes.length, REPLICAS_MAX);
  if ((metadata?.voters.length ?? 0) < replicas) return "the metadata group is growing";
  if (partitions.length !== cluster.partitionCount) return `${partitions.length} partitions`;
  for (const { partitionId, leaderNode, isUnderReplicated, members, commit } of partitions) {
    if (leaderNode === undefined) return `partition ${partitionId} has no leader`;
    if (isUnderReplicated) return `partition ${partitionId} lacks a replica`;
    const isGrowing = !cluster.isUnreplicated && members.length < replicas;
    if (isGrowing) return `partition ${partitionId} is growing`;
    const isBehind = members.some(({ applied = 0 }) => applied + LAG_MAX < (commit ?? 0));
    if (isBehind) return `partition ${partitionId} is catching up`;
  }
  const answers = await Promise.all(cluster.nodes.map(isServing));
  return answers.every((answer) => answer) ? undefined : "an ingress does not answer";
}

async function isServing({ addresses }: ClusterNode): Promise<boolean> {
  const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
  const answer = await fetch(`http://${addresses.ingress}/restate/health`, { signal });
  return answer.ok;
}

/** Returns the status from which `stet cluster health` finds the problems. Only for Stet. */
export function readStatus(cluster: Pick<TestCluster, "nodes">): Promise<StatusReply> {
  return ask(cluster, (client) => client.call("cluster.status"));
}

/** Asks a node that runs, as an operator would. */
async function ask<T>(
  cluster: Pick<TestCluster, "nodes">,
  question: (client: ClusterClient) => Promise<T>,
  timeoutMs = ANSWER_TIMEOUT_MS,
): Promise<T> {
  const client = new ClusterClient(() => ({
    endpoints: cluster.nodes
      .filter(({ process }) => process.isRunning)
      .map(({ addresses }) => `http://${addresses.node}`),
    connectTimeoutMs: CALL_TIMEOUT_MS,
    timeoutMs,
    openAdmin: () => {
      throw new Error("The node port is asked");
    },
    runNode: async () => 1,
    openCalls: async (options) => openOperatorTransport(options),
  }));
  try {
    return await question(client);
  } finally {
    await client.close();
  }
}

/** The original tells by its logs: the last node that won the highest epoch. */
async function oracleLeaders(cluster: TestCluster): Promise<ReadonlyMap<number, number>> {
  const best = new Map<number, { readonly epoch: number; readonly index: number }>();
  for (const { index, process } of cluster.nodes) {
    for (const line of process.log.split("\n")) {
      if (!line.includes("became leader of epoch")) continue;
      const epoch = Number(/epoch e(\d+)/.exec(line)?.[1]);
      const partition = Number(/"partition_id":"(\d+)"/.exec(line)?.[1]);
      if (epoch > (best.get(partition)?.epoch ?? 0)) best.set(partition, { epoch, index });
    }
  }
  return new Map([...best].map(([partition, { index }]) => [partition, index]));
}

async function isOracleSettled(cluster: TestCluster): Promise<string | undefined> {
  const before = await oracleProblem(cluster);
  if (before !== undefined) return before;
  const leaders = JSON.stringify([...(await oracleLeaders(cluster))].toSorted());
  await sleep(ORACLE_QUIET_MS);
  const after = await oracleProblem(cluster);
  if (after !== undefined) return after;
  const now = JSON.stringify([...(await oracleLeaders(cluster))].toSorted());
  return leaders === now ? undefined : "leaders are moving";
}

async function oracleProblem(cluster: TestCluster): Promise<string | undefined> {
  const leaders = [...(await oracleLeaders(cluster)).values()];
  if (leaders.length !== cluster.partitionCount) return `${leaders.length} partitions are led`;
  for (const node of cluster.nodes) {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    const answer = await fetch(`http://${node.addresses.node}/metrics`, { signal });
    const text = await answer.text();
    const led = Number(/^restate_num_active_partition_leaders\{.*\} (\d+)/m.exec(text)?.[1] ?? 0);
    const known = leaders.filter((index) => index === node.index).length;
    if (led !== known) return `${node.name} leads ${led} partitions, and ${known} by the logs`;
    if (!(await isServing(node))) return `${node.name} does not serve`;
  }
  return undefined;
}
