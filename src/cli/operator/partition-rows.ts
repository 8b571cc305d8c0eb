import type { PartitionReplicaReply, PartitionReply } from "#cluster";
import { matchIndexOf, replicaRoleLabel, replicaStatusLabel } from "./cluster-replies.ts";
import { formatNodeId } from "./operator-values.ts";
import { renderTable, type TableCell } from "./table.ts";

/** The sort orders for the table of replicas. */
export const PARTITION_SORT_ORDERS = ["partition", "node", "mode", "status", "lag"] as const;

export type PartitionSortOrder = (typeof PARTITION_SORT_ORDERS)[number];

const HEADERS = [
  "ID",
  "NODE",
  "MODE",
  "STATUS",
  "TERM",
  "APPLIED",
  "COMMIT",
  "MATCH",
  "LSN-LAG",
  "SNAPSHOT",
  "LAST",
  "REPLICA",
] as const;

interface Row {
  readonly partition: PartitionReply;
  readonly member: PartitionReplicaReply;
  readonly mode: string;
  readonly status: string;
  readonly lag: number | undefined;
}

/** Renders a table with one row per replica. */
export function renderReplicaTable(
  partitions: readonly PartitionReply[],
  order: PartitionSortOrder,
): string {
  const rows = partitions.flatMap((partition) =>
    partition.members.map((member) => rowOf(partition, member)),
  );
  return renderTable(HEADERS, rows.toSorted(comparators[order]).map(cellsOf));
}

/** Returns the number of committed entries that a replica has not applied yet. */
export function replicaApplyLag(
  partition: PartitionReply,
  member: PartitionReplicaReply,
): number | undefined {
  if (partition.commit === undefined || member.applied === undefined) return undefined;
  return Math.max(0, partition.commit - member.applied);
}

function rowOf(partition: PartitionReply, member: PartitionReplicaReply): Row {
  return {
    partition,
    member,
    mode: replicaRoleLabel(partition, member),
    status: replicaStatusLabel(partition, member),
    lag: replicaApplyLag(partition, member),
  };
}

function cellsOf({ partition, member, mode, status, lag }: Row): TableCell[] {
  const { term, applied, commit, firstIndex, lastIndex } = member;
  return [
    partition.partitionId,
    formatNodeId(member.nodeId),
    mode,
    status,
    term,
    applied,
    commit,
    matchIndexOf(partition, member),
    lag,
    firstIndex === undefined ? undefined : firstIndex - 1,
    lastIndex,
    member.replicaId,
  ];
}

function byPartition(left: Row, right: Row): number {
  return (
    left.partition.partitionId - right.partition.partitionId ||
    left.member.nodeId - right.member.nodeId ||
    left.member.replicaId - right.member.replicaId
  );
}

const comparators: Readonly<Record<PartitionSortOrder, (left: Row, right: Row) => number>> = {
  partition: byPartition,
  node: (left, right) => left.member.nodeId - right.member.nodeId || byPartition(left, right),
  mode: (left, right) => compareTexts(left.mode, right.mode) || byPartition(left, right),
  status: (left, right) => compareTexts(left.status, right.status) || byPartition(left, right),
  lag: (left, right) => (right.lag ?? -1) - (left.lag ?? -1) || byPartition(left, right),
};

function compareTexts(left: string, right: string): number {
  return left < right ? -1 : Number(left > right);
}
