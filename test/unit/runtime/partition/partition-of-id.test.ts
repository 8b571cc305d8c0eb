import { expect, test } from "vitest";
import { PartitionTable } from "#cluster";
import { invocationIdFromBytes } from "#core/model/index";
import { uniformPartitionKeyRange } from "#partitioning";
import { partitionOfId } from "#runtime/partition/routing/partition-of-id";

const COUNT = 12;

test("the first and the last key of each partition belong to it", () => {
  const partitions = Array.from({ length: COUNT }, (_, partitionId) => ({
    partitionId,
    keys: uniformPartitionKeyRange(partitionId, COUNT),
    replicas: [],
  }));
  const table = new PartitionTable(1, partitions);
  for (const { partitionId, keys } of partitions) {
    for (const key of [keys.start, keys.end]) {
      const bytes = Buffer.alloc(24);
      bytes.writeBigUInt64BE(key);
      expect(partitionOfId(table, invocationIdFromBytes(bytes))).toBe(partitionId);
    }
  }
});
