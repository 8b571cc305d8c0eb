import type { RetainedSnapshot } from "./snapshot-format.ts";

/** What a snapshot of a partition is of. */
export interface SnapshotPosition {
  /** Term of the leader that took it. */
  readonly term: number;
  readonly index: number;
}

/**
 * True if one snapshot is newer than another one of the same partition.
 *
 * The later term decides: after most replicas were lost, the others go on from a lower index, and
 * what had been exported beyond is of a history that was given up. Within a term, indexes grow.
 */
export function isNewer(one: SnapshotPosition, other: SnapshotPosition): boolean {
  return one.term > other.term || (one.term === other.term && one.index > other.index);
}

/** Position of a snapshot; one whose term is not known is older than all others. */
export function positionOf({
  term = 0,
  min_applied_lsn: index,
}: Pick<RetainedSnapshot, "term" | "min_applied_lsn">): SnapshotPosition {
  return { term, index };
}
