import type { PartitionTable } from "#cluster";
import { type InvocationId, partitionKeyHigh32, partitionKeyLow32 } from "#core/model/index";

/** Returns the partition that owns an invocation. Each message between partitions needs it. */
export function partitionOfId(table: PartitionTable, id: InvocationId): number {
  const high = partitionKeyHigh32(id);
  // The lower half of the key is slow to decode, and matters only at the edge of a partition.
  const lowest = table.partitionIdOfHalves(high, 0);
  if (lowest === table.partitionIdOfHalves(high, 0xffff_ffff)) return lowest;
  return table.partitionIdOfHalves(high, partitionKeyLow32(id));
}
