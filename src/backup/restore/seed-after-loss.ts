import type { ClusterSeedData, PartitionSeedData } from "#cluster";
import { emptyImageAfterLoss, imageAfterLoss } from "#runtime/partition-store/index";

/**
 * Prepares partition snapshots for a restore. They were taken at different times, so a receiver may
 * have seen message numbers that the restored sender would use again. Every partition therefore
 * continues with new message numbers.
 * @param timeMs the current time, or that of the newest snapshot if it is later
 */
export function prepareSnapshotSeed(seed: ClusterSeedData, timeMs: number): ClusterSeedData {
  const partitions = Array.from({ length: seed.partitionCount }, (_, partitionId) => {
    const found = seed.partitions.find((partition) => partition.partitionId === partitionId);
    return found === undefined ? emptySeed(partitionId, timeMs) : seedOf(found, timeMs);
  });
  return { ...seed, partitions };
}

function seedOf(partition: PartitionSeedData, timeMs: number): PartitionSeedData {
  return {
    ...partition,
    chunks: () => imageAfterLoss(partition.chunks(), timeMs),
    replacement: async (error) => {
      const other = await partition.replacement?.(error);
      return other && seedOf(other, timeMs);
    },
  };
}

function emptySeed(partitionId: number, timeMs: number): PartitionSeedData {
  return { partitionId, index: 1, term: 1, chunks: () => emptyImageAfterLoss(1, timeMs) };
}
