// A partition that has lost a part of its history gives no message a number that was used before.
import { beforeEach, describe, expect, test } from "vitest";
import { MemoryEngine } from "#engine";
import { PARTITION_ID, ROOMY, TestPartition } from "#fixtures/partition";
import { local } from "#fixtures/partition-commands";
import {
  emptyImageAfterLoss,
  imageAfterLoss,
  PartitionImage,
  preparePartitionTables,
  readImageBlocks,
  restorePartition,
} from "#runtime/partition-store/index";
import { outboxSequenceAfterLoss } from "#runtime/partition-store/metadata/replica-rollbacks";

const DAY_MS = 86_400_000;
const NOW_MS = Date.UTC(2030, 0);
const REPLICA = 7;

let engine: MemoryEngine;
let partition: TestPartition;

beforeEach(async () => {
  engine = new MemoryEngine();
  await preparePartitionTables(engine, PARTITION_ID, REPLICA);
  partition = await TestPartition.open(ROOMY, engine);
});

/** Applies records of one message each, up to an index, and tells their numbers. */
function send(upTo: number, store = partition.store): number[] {
  const sequences: number[] = [];
  for (let index = store.appliedIndex + 1; index <= upTo; index++) {
    store.begin(index);
    sequences.push(store.outbox.add({ kind: "kill", targetId: local("target") }));
    store.commitRecord(index);
  }
  return sequences;
}

async function crash(): Promise<void> {
  await preparePartitionTables(engine, PARTITION_ID, REPLICA);
  partition = await partition.crash();
}

describe("a replica that goes on alone", () => {
  test("keeps the numbers of what its log has, and goes on above all others", async () => {
    send(5);
    await partition.store.recordRollback(8, NOW_MS);
    expect(send(8)).toEqual([6, 7, 8]);
    const [first, second] = send(10) as [number, number];
    expect(first).toBeGreaterThan(outboxSequenceAfterLoss(8, NOW_MS - DAY_MS) + 1_000_000);
    expect(second).toBe(first + 1);
  });

  test("does so behind an entry that is no record", async () => {
    send(5);
    await partition.store.recordRollback(8, NOW_MS);
    send(7);
    partition.store.begin(10);
    const sequence = partition.store.outbox.add({ kind: "kill", targetId: local("target") });
    expect(sequence).toBeGreaterThan(1_000_000);
  });

  test.each([0, 5, 8, 10])("gives the same numbers when it crashes after record %i", async (at) => {
    send(5);
    await partition.flush();
    await partition.store.recordRollback(8, NOW_MS);
    const given = [1, 2, 3, 4, 5, ...send(12)];
    await crash();
    send(Math.max(at, 5));
    if (at > 0) await partition.flush();
    await crash();
    const from = partition.store.appliedIndex;
    expect(send(12)).toEqual(given.slice(from));
  });

  test("does not forget the first time when it is chosen again, and crashes", async () => {
    send(5);
    await partition.flush();
    await partition.store.recordRollback(5, NOW_MS);
    const first = send(8);
    await partition.store.recordRollback(8, NOW_MS);
    const second = send(12);
    expect(second[0]).toBeGreaterThan((first.at(-1) ?? 0) + 1_000_000);
    await crash();
    expect(send(12)).toEqual([...first, ...second]);
  });

  test("is above what it sent before it lost everything", async () => {
    await partition.store.recordRollback(0, NOW_MS);
    const [before = 0] = send(1);
    const empty = await TestPartition.open(ROOMY, new MemoryEngine());
    await empty.store.recordRollback(0, NOW_MS + 1_000);
    expect(send(1, empty.store)[0]).toBeGreaterThan(before + 100_000);
  });

  test("does so behind an image that it has yet to take over", async () => {
    send(5);
    await partition.flush();
    const image = await PartitionImage.take(engine, PARTITION_ID);
    const other = new MemoryEngine();
    await preparePartitionTables(other, PARTITION_ID, REPLICA);
    const { store } = await TestPartition.open(ROOMY, other);
    await store.recordRollback(6, NOW_MS);
    await restorePartition(other, PARTITION_ID, {
      blocks: readImageBlocks(image.chunks()),
      index: 5,
    });
    await image.close();
    const restored = await TestPartition.open(ROOMY, other);
    const [inLog, behind] = send(7, restored.store);
    expect(inLog).toBe(6);
    expect(behind).toBeGreaterThan(1_000_000);
  });

  test("leaves nothing of that to another replica", async () => {
    await partition.store.recordRollback(3, NOW_MS);
    await preparePartitionTables(engine, PARTITION_ID, REPLICA + 1);
    partition = await TestPartition.open(ROOMY, engine);
    expect(send(5)).toEqual([1, 2, 3, 4, 5]);
  });
});

describe("a partition that is restored from an image", () => {
  async function restore(timeMs: number): Promise<TestPartition> {
    await partition.flush();
    const image = await PartitionImage.take(engine, PARTITION_ID);
    const chunks = imageAfterLoss(image.chunks(), timeMs);
    const copy = new MemoryEngine();
    await restorePartition(copy, PARTITION_ID, {
      blocks: readImageBlocks(chunks),
      index: image.index,
    });
    await image.close();
    return TestPartition.open(ROOMY, copy);
  }

  test("holds its messages under their numbers, and goes on above all others", async () => {
    send(5);
    const restored = await restore(NOW_MS);
    const [next] = send(6, restored.store);
    expect(next).toBeGreaterThan(1_000_000);
    const sequences: number[] = [];
    for await (const { sequence } of (await restored.tables()).outbox()) sequences.push(sequence);
    expect(sequences).toEqual([1, 2, 3, 4, 5, next]);
  });

  test("is above an earlier recovery that the image does not know of", async () => {
    send(5);
    const restored = await restore(NOW_MS);
    await partition.store.recordRollback(5, NOW_MS - DAY_MS);
    const recovered = send(100).at(-1) ?? 0;
    expect(send(6, restored.store)[0]).toBeGreaterThan(recovered);
  });

  test("goes on above all others where no image was left", async () => {
    const copy = new MemoryEngine();
    const chunks = emptyImageAfterLoss(1, NOW_MS);
    await restorePartition(copy, PARTITION_ID, { blocks: readImageBlocks(chunks), index: 1 });
    const { store } = await TestPartition.open(ROOMY, copy);
    expect(store.appliedIndex).toBe(1);
    expect(send(2, store)[0]).toBeGreaterThan(1_000_000);
  });
});

test("numbers rise where the clock is wrong, and stay safe integers", () => {
  let last = 0;
  for (const timeMs of [NOW_MS, 0, NOW_MS, NOW_MS - DAY_MS, Date.UTC(2200, 0), 0]) {
    const next = outboxSequenceAfterLoss(last, timeMs);
    expect(next).toBeGreaterThan(last + 1_000_000);
    expect(Number.isSafeInteger(next)).toBe(true);
    last = next;
  }
});
