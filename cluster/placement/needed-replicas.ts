import type { PartitionReplica } from "#partitioning";
import { machineCount, type PlacementNode } from "./node-choice.ts";
import { allReplicas, type PartitionPlacement } from "./placement-table.ts";
import { type Replication, voterCountFor } from "./replication.ts";

/**
 * Returns the leaving replicas that a partition cannot spare, because too few others stay, as when
 * the replication is raised during a move. The planner takes them back, and until it has, the
 * group's leader removes no voter.
 */
export function findNeededReplicas(
  partition: PartitionPlacement,
  voters: readonly number[],
  replication: Replication,
  nodes: readonly PlacementNode[],
): readonly PartitionReplica[] {
  const { replicas, leaving, isPlacementFrozen } = partition;
  if (leaving.length === 0 || isPlacementFrozen) return [];
  // Only an unsafe recovery drops voters from the table. Its leaving replicas have another history.
  const listed = allReplicas(partition).map(({ replicaId }) => replicaId);
  if (!voters.every((id) => listed.includes(id))) return [];
  const wanted = voterCountFor(replication, machineCount(nodes.filter((node) => node.isEligible)));
  const hosts = nodes.filter((node) => replicas.some(({ nodeId }) => nodeId === node.nodeId));
  const machines = new Set(hosts.map(({ machine }) => machine));
  const needed: PartitionReplica[] = [];
  for (const node of nodes.toSorted((left, right) => +right.isAlive - +left.isAlive)) {
    // A node runs only its newest replica of a partition.
    const replica = leaving.findLast(({ nodeId }) => nodeId === node.nodeId);
    if (replica === undefined || !voters.includes(replica.replicaId)) continue;
    if (node.isGone || machines.has(node.machine)) continue;
    machines.add(node.machine);
    needed.push(replica);
  }
  return needed.slice(0, Math.max(0, wanted - replicas.length));
}
