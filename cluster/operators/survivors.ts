/** Finds the surviving replicas of a partition in the nodes' reports. */
import type { NodeReport, ReplicaReport } from "../placement/node-report.ts";
import { allReplicas, type PartitionPlacement } from "../placement/placement-table.ts";

/** A surviving replica, as its node reports it. */
export interface SurvivingReplica extends ReplicaReport {
  readonly nodeId: number;
}

/** Returns the partition's replicas that their nodes report as running. */
export function runningReplicasOf(
  partition: PartitionPlacement,
  reports: readonly NodeReport[],
): SurvivingReplica[] {
  const isListed = ({ partitionId, replicaId }: ReplicaReport) =>
    partitionId === partition.partitionId &&
    allReplicas(partition).some((replica) => replica.replicaId === replicaId);
  return reports.flatMap(({ nodeId, replicas }) =>
    replicas
      .filter((replica) => isListed(replica) && !replica.isStopped)
      .map((replica) => ({ ...replica, nodeId })),
  );
}

/**
 * Returns the replicas that could continue alone, with the newest log first. It leaves out replicas
 * that were about to join and know no members, since they have no data yet.
 */
export function rankRecoveryCandidates(answering: readonly SurvivingReplica[]): SurvivingReplica[] {
  const found = answering.filter((replica) => allVotersOf(replica).length > 0);
  // Sort by last term and then by last index, as a Raft election does, to lose the fewest committed
  // entries. A longer log of an older term may come from a leader that was cut off.
  return found.sort(
    (left, right) =>
      right.lastTerm - left.lastTerm ||
      right.lastIndex - left.lastIndex ||
      left.replicaId - right.replicaId,
  );
}

/**
 * Whether the survivors are a quorum of a replica's membership, so that they can elect a leader.
 */
export function survivorsFormQuorum(
  { voters, votersOutgoing }: SurvivingReplica,
  survivors: readonly SurvivingReplica[],
): boolean {
  const isLiving = (id: number) => survivors.some(({ replicaId }) => replicaId === id);
  return [voters, votersOutgoing]
    .filter((half) => half.length > 0)
    .every((half) => half.filter(isLiving).length > half.length / 2);
}

/** Returns all voters, including the outgoing voters of a change in progress. */
export function allVotersOf({ voters, votersOutgoing }: ReplicaReport): readonly number[] {
  return [...new Set([...voters, ...votersOutgoing])];
}
