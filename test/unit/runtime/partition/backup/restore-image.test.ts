import { expect, test } from "vitest";
import { ByteWriter } from "#base/byte-writer";
import { encodeRecord } from "#core/records/command-codec";
import { MemoryEngine } from "#engine";
import { invoke, isLocalId, local } from "#fixtures/partition-commands";
import { encodeLogEntries } from "#runtime/partition/backup/log-blocks";
import { baseImageHeaderBlock, restoreImage } from "#runtime/partition/backup/restore-image";
import {
  encodeImageBlock,
  IMAGE_BLOCK_KINDS,
  PartitionImage,
  PartitionTables,
} from "#runtime/partition-store/index";

/** Restores an empty image and a call for each size. Resolves with the calls after each write. */
async function restore(sizes: readonly number[]) {
  const image = await PartitionImage.take(new MemoryEngine(), 1);
  const [engine, writer] = [new MemoryEngine(), new ByteWriter()];
  for (const [at, size] of sizes.entries()) {
    const command = invoke(local(`${at}`), { payload: new Uint8Array(size) });
    encodeLogEntries(writer, [
      { index: at + 1, term: 1, data: encodeRecord({ timeMs: 1, command }, size) },
    ]);
  }
  async function* chunks() {
    yield baseImageHeaderBlock(0);
    yield* image.chunks();
    yield encodeImageBlock(IMAGE_BLOCK_KINDS.records, writer.finish());
  }
  const [write, counts] = [engine.write.bind(engine), new Set<number>()];
  engine.write = async (batch) => {
    await write(batch);
    counts.add((await new PartitionTables(engine, 1).invokedAfter(undefined, 999)).length);
  };
  await restoreImage(
    { engine, partitionId: 1, isLocal: isLocalId },
    { chunks: chunks(), index: sizes.length },
  );
  return [...counts];
}

test("small records are all applied, and written together", async () => {
  expect(await restore(Array(257).fill(1))).toEqual([0, 257]);
});

test("the tables are written after each 2 MiB of uncompressed records", async () => {
  expect(await restore([2 ** 20, 2 ** 20, 1, 1])).toEqual([0, 2, 4]);
});
