/** Judges a cluster by its admin API. */
import assert from "node:assert/strict";
import type { ClusterView } from "#core/cluster-status/view-cluster";
import { until } from "../until.ts";
import { ask, type Port } from "./port.ts";

export function readStatus(admin: Port): Promise<ClusterView> {
  return ask(admin, "/stet/cluster");
}

/** Counts the partitions in which a node has a complete replica that votes. */
export function countVotes({ nodes, partitions }: ClusterView, name: string): number {
  const node = nodes.findLast(({ nodeName }) => nodeName === name);
  return partitions.filter(({ members }) =>
    members.some(
      ({ nodeId, replicaId, voters, isRestoring }) =>
        nodeId === node?.nodeId && voters?.includes(replicaId) && !isRestoring,
    ),
  ).length;
}

/** Waits until one cluster has all nodes, each with replicas, and each partition has three. */
export async function untilReplicated(admin: Port, nodeCount: number): Promise<void> {
  await until(`${nodeCount} nodes keep three replicas of each partition`, async () => {
    const status = await readStatus(admin);
    const living = status.nodes.filter(({ isAlive }) => isAlive);
    const votes = living.map(({ nodeName }) => countVotes(status, nodeName));
    const sum = votes.reduce((total, count) => total + count, 0);
    assert.ok(votes.length === nodeCount && !votes.includes(0), `they have ${votes}`);
    assert.equal(sum, 3 * status.partitions.length, `they have ${votes}`);
    assert.ok(
      status.partitions.every(({ leaving }) => leaving.length === 0),
      "replicas move",
    );
    assert.deepEqual(status.outages, []);
  });
}
