import type { PartitionReply } from "#cluster";

/** The partition id that stands for the metadata group in reports. */
export const METADATA_PARTITION = -1;

/** The number of partitions in each state of health. */
export interface PartitionCounts {
  readonly partitions: number;
  readonly led: number;
  readonly leaderless: number;
  readonly underReplicated: number;
  readonly withoutQuorum: number;
}

export function countPartitions(partitions: readonly PartitionReply[]): PartitionCounts {
  const leaderless = partitions.filter(({ leaderNode }) => leaderNode === undefined).length;
  return {
    partitions: partitions.length,
    led: partitions.length - leaderless,
    leaderless,
    underReplicated: partitions.filter(({ isUnderReplicated }) => isUnderReplicated).length,
    withoutQuorum: partitions.filter(({ hasQuorum }) => !hasQuorum).length,
  };
}

/** Formats partition ids as ranges, such as `0-3, 7`. */
export function formatPartitionIdRanges(
  partitions: readonly { readonly partitionId: number }[],
): string {
  const runs: { first: number; last: number }[] = [];
  for (const { partitionId } of partitions) {
    const run = runs.at(-1);
    if (run !== undefined && run.last === partitionId - 1) run.last = partitionId;
    else runs.push({ first: partitionId, last: partitionId });
  }
  return runs.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(", ");
}
