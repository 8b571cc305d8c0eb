import type { RetainedSnapshot } from "./snapshot-format.ts";

/** The term and the log index at which a snapshot was taken. */
export interface SnapshotPosition {
  /** Term of the leader that took it. */
  readonly term: number;
  readonly index: number;
}

/**
 * True if one snapshot is newer than another of the same partition.
 *
 * The later term wins. After most replicas were lost, the survivors continue from a lower index,
 * and snapshots beyond it belong to an abandoned history. Within a term, the higher index wins.
 */
export function isNewerSnapshot(one: SnapshotPosition, other: SnapshotPosition): boolean {
  return one.term > other.term || (one.term === other.term && one.index > other.index);
}

/** Position of a snapshot; one whose term is not known is older than all others. */
export function snapshotPositionOf({
  term = 0,
  min_applied_lsn: index,
}: Pick<RetainedSnapshot, "term" | "min_applied_lsn">): SnapshotPosition {
  return { term, index };
}
