/**
 * Maps keys to partitions, and partitions to the nodes that hold them.
 *
 * This module is pure. It has no information about leaders or liveness, and does not store the
 * table. Callers pass keys as unsigned 64-bit numbers.
 */
export {
  PARTITION_COUNT_MAX,
  type PartitionKeyRange,
  uniformPartitionKeyRange,
  uniformPartitionOfKey,
  uniformPartitionOfKeyHalves,
} from "./key-range.ts";
export {
  type PartitionDescriptor,
  type PartitionReplica,
  PartitionTable,
} from "./partition-table.ts";
