import { type PartitionDescriptor, type PartitionReplica, PartitionTable } from "#partitioning";
import type { Replication } from "./replication.ts";

/** A partition's replicas, with all settings that affect their placement. */
export interface PartitionPlacement extends PartitionDescriptor {
  /**
   * Replicas that are being removed. They stay members until the group drops them, and are then
   * destroyed.
   */
  readonly leaving: readonly PartitionReplica[];
  /**
   * The ids of the replicas that founded the group. Only founders may start with an initial Raft
   * configuration.
   */
  readonly initialVoters: readonly number[];
  /** The next replica of the partition gets this id: ids are never used again. */
  readonly nextReplicaId: number;
  /** The node that leads the partition whenever it can. */
  readonly pinnedNode: number | undefined;
  /**
   * If true, the placement controller does not move this partition's leader, not even to a pinned
   * node. Operators, elections and a stopping node still do.
   */
  readonly isLeadershipFrozen: boolean;
  /** If true, the replicas change only at an operator's request. */
  readonly isPlacementFrozen: boolean;
}

/** The placement of all partitions. It is immutable, so a change creates a new table. */
export interface PlacementTable {
  /**
   * The version of the metadata document that this table was read from, or zero if it is not stored
   * yet.
   */
  readonly version: number;
  readonly replication: Replication;
  /** The partitions, sorted by ascending key range. */
  readonly partitions: readonly PartitionPlacement[];
}

/** Converts the table to the form that routing uses. */
export function routingTableOf({ version, partitions }: PlacementTable): PartitionTable {
  return new PartitionTable(version, partitions);
}

export function findPlacement(
  { partitions }: PlacementTable,
  partitionId: number,
): PartitionPlacement | undefined {
  return partitions.find((partition) => partition.partitionId === partitionId);
}

export function withPartition(table: PlacementTable, changed: PartitionPlacement): PlacementTable {
  const partitions = table.partitions.map((partition) =>
    partition.partitionId === changed.partitionId ? changed : partition,
  );
  return { ...table, partitions };
}

/** Returns all replicas of a partition that may exist, including those that are leaving. */
export function allReplicas(partition: PartitionPlacement): readonly PartitionReplica[] {
  return partition.leaving.length === 0
    ? partition.replicas
    : [...partition.replicas, ...partition.leaving];
}

export function nodeOfReplica(
  partition: PartitionPlacement,
  replicaId: number,
): number | undefined {
  return allReplicas(partition).find((replica) => replica.replicaId === replicaId)?.nodeId;
}

/**
 * Places a partition on the given nodes. Existing replicas on these nodes stay, new replicas get
 * fresh ids, and all other replicas move to `leaving`.
 */
export function withReplicasOnNodes(
  partition: PartitionPlacement,
  nodeIds: readonly number[],
): PartitionPlacement {
  let { nextReplicaId } = partition;
  const replicas = nodeIds.map(
    (nodeId) =>
      partition.replicas.find((replica) => replica.nodeId === nodeId) ?? {
        replicaId: nextReplicaId++,
        nodeId,
      },
  );
  const gone = partition.replicas.filter(({ nodeId }) => !nodeIds.includes(nodeId));
  return { ...partition, replicas, nextReplicaId, leaving: [...partition.leaving, ...gone] };
}

/** Replaces the replica on a node by a new one on the same node. */
export function withFreshReplica(
  partition: PartitionPlacement,
  nodeId: number,
): PartitionPlacement {
  const { nextReplicaId } = partition;
  const old = partition.replicas.filter((replica) => replica.nodeId === nodeId);
  const replicas = partition.replicas.map((replica) =>
    replica.nodeId === nodeId ? { replicaId: nextReplicaId, nodeId } : replica,
  );
  return {
    ...partition,
    replicas,
    leaving: [...partition.leaving, ...old],
    nextReplicaId: nextReplicaId + 1,
  };
}
