// A log may be cut only below what a restart finds in the store.
import { expect, test } from "vitest";
import { LogCompaction, type LogCompactionOptions } from "#runtime/partition/log-compaction";

const PARTITION_ID = 4;

test("a log is cut where the store ended before it was made durable, not where applying is", async () => {
  const store = { writtenIndex: 7 };
  const cutAt: number[] = [];
  const log = {
    partitionId: PARTITION_ID,
    appliedIndex: 12,
    compact: (index: number) => void cutAt.push(index),
  };
  const compaction = new LogCompaction({
    flushes: { flush: async () => undefined },
    engine: {
      // What is written while the engine flushes need not be durable afterwards.
      flush: async () => {
        store.writtenIndex = 9;
      },
    },
    replicas: () => [{ log, store }],
  } as unknown as LogCompactionOptions);

  await compaction.cut(PARTITION_ID, 100);

  expect(cutAt).toEqual([7]);
});
