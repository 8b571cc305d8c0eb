// Large values pass from one store to another in the form in which they are stored.
import { Readable } from "node:stream";
import { expect, test, vi } from "vitest";
import { type KeyValueEngine, MemoryEngine, WriteBatch, withCompression } from "#engine";
import { padWithNoise } from "#fixtures/noise";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import { bytes, invoke, local } from "#fixtures/partition-commands";
import {
  countImageRows,
  PartitionImage,
  partitionDigest,
  partitionRange,
  readImageBlocks,
  restorePartition,
  verifyImage,
} from "#runtime/partition-store/index";
import { encodeImageBlock } from "../../../../../src/runtime/partition-store/image/image-blocks.ts";

const CORRUPT = "A compressed value is corrupt";
const ROWS = partitionRange(PARTITION_ID);
/** The first stays large when it is compressed, the second does not, and the third is small. */
const PAYLOADS = [padWithNoise("", 1_200_000), "x".repeat(100_000), "small"];

async function openStore(mayCompress = true) {
  const disk = new MemoryEngine();
  return { disk, engine: await withCompression(disk, () => mayCompress) };
}

async function filledStore() {
  const [partition, store] = [await TestPartition.open(), await openStore()];
  for (const [i, text] of PAYLOADS.entries())
    await partition.apply(invoke(local(`i${i}`), { payload: bytes(text) }));
  await partition.flush();
  const batch = new WriteBatch();
  for (const { key, value } of await partition.engine.scan(ROWS)) batch.put(key, value);
  await store.engine.write(batch);
  return { ...store, digest: await digestOf(partition.engine) };
}

const digestOf = (engine: KeyValueEngine) =>
  partitionDigest(engine, PARTITION_ID, async () => undefined);
const storedBytesOf = async (disk: MemoryEngine) =>
  (await disk.scan(ROWS)).reduce((sum, { value }) => sum + value.length, 0);

async function imageOf(engine: KeyValueEngine) {
  const image = await PartitionImage.take(engine, PARTITION_ID);
  const chunks = await Array.fromAsync(image.chunks()).finally(() => image.close());
  return { index: image.index, chunks, blocks: readImageBlocks(chunks) };
}

/** Every zstd frame begins with these bytes. */
function withoutMagic(value: Uint8Array): Uint8Array {
  const copy = Buffer.from(value);
  copy.writeUInt32LE(0, copy.indexOf("28b52ffd", 0, "hex"));
  return copy;
}

test("a restore stores the values as they were, also for the next start", async () => {
  const [source, copy] = [await filledStore(), await openStore()];
  const adopt = vi.spyOn(copy.engine, "adoptCompressed");

  await restorePartition(copy.engine, PARTITION_ID, await imageOf(source.engine));

  expect(adopt.mock.results.filter(({ value }) => value !== undefined)).toHaveLength(1);
  expect(await digestOf(await withCompression(copy.disk, () => false))).toBe(source.digest);
  expect(await storedBytesOf(copy.disk)).toBe(await storedBytesOf(source.disk));
});

test("a store that may not compress gets the original values", async () => {
  const [source, copy] = [await filledStore(), await openStore(false)];

  await restorePartition(copy.engine, PARTITION_ID, await imageOf(source.engine));

  expect(await digestOf(copy.disk)).toBe(source.digest);
});

test("a check passes an image on as it is", async () => {
  const { index, chunks } = await imageOf((await filledStore()).engine);

  const passed = await Array.fromAsync(verifyImage(Readable.from(chunks), index));

  expect(Buffer.concat(passed).equals(Buffer.concat(chunks))).toBe(true);
});

test("a value that cannot be decompressed enters no image", async () => {
  const { disk, engine } = await filledStore();
  const batch = new WriteBatch();
  for (const { key, value } of await disk.scan(ROWS))
    if (value.length > 100_000) batch.put(key, withoutMagic(value));
  await disk.write(batch);

  await expect(imageOf(engine)).rejects.toThrow(CORRUPT);
});

test("a restore and the check of a backup find such a value behind a valid checksum", async () => {
  const { index, chunks } = await imageOf((await filledStore()).engine);
  async function* damaged() {
    for await (const { kind, body } of readImageBlocks(chunks))
      yield encodeImageBlock(kind, body.length > 500_000 ? withoutMagic(body) : body);
  }

  const { engine } = await openStore();
  const image = { index, blocks: readImageBlocks(damaged()) };

  await expect(restorePartition(engine, PARTITION_ID, image)).rejects.toThrow(CORRUPT);
  await expect(countImageRows(damaged(), index)).rejects.toThrow(CORRUPT);
});
