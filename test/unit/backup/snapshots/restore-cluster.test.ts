// Which snapshots a new cluster starts from when some are damaged, missing, or out of reach.
import { afterAll, beforeEach, describe, expect, test } from "vitest";
import { ClusterFileWriter } from "#backup/snapshots/document-backup";
import { PART_BYTES } from "#backup/snapshots/image-parts";
import { readSeedFromSnapshots } from "#backup/snapshots/restore-cluster";
import { SnapshotArchive } from "#backup/snapshots/snapshot-archive";
import type { LogFields, Logger } from "#base/logger";
import type { ClusterSeedData, PartitionSeedData } from "#cluster";
import { MemoryEngine, WriteBatch } from "#engine";
import { PartitionImage, verifyImage } from "#runtime/partition-store/index";
import { MemoryStore, unavailable } from "./memory-store.ts";

const IDENTITY = {
  clusterName: "c",
  clusterFingerprint: 11n,
  restoredFrom: undefined,
  nodeName: "n1",
};
const START_MS = Date.parse("2026-01-02T03:00:00Z");
const ALL_KEYS = { start: 0n, end: 2n ** 64n - 1n };

let store: MemoryStore;
let warnings: (readonly [string, LogFields | undefined])[];
let nowMs: number;
let drawn: number;

const logger: Logger = {
  error: () => undefined,
  warn: (message, fields) => void warnings.push([message, fields]),
  info: () => undefined,
  debug: () => undefined,
  child: () => logger,
};

beforeEach(async () => {
  store = new MemoryStore();
  warnings = [];
  nowMs = START_MS;
  drawn = 0;
  const contents = new TextEncoder().encode("services");
  const backup = new ClusterFileWriter({
    identity: IDENTITY,
    metadata: {
      list: async () => ["schema/registry"],
      get: async (name) => ({ name, contents, version: 1 }),
    },
    partitionCount: 1,
    nowMs: () => nowMs,
  });
  await store.put("cluster.json", await backup.encode());
});

/** Exports an image whose rows need two parts; one minute after the one before. */
async function write(index: number, chunks?: readonly Uint8Array[]): Promise<string> {
  const image = chunks ?? (await largeImageOf(index));
  const archive = new SnapshotArchive({
    store,
    identity: IDENTITY,
    retainedCount: 5,
    clock: { nowMs: () => nowMs },
    random: { nextBelow: () => 0, nextBytes: (count) => new Uint8Array(count).fill(++drawn) },
    logger,
  });
  const latest = await archive.write({
    partitionId: 0,
    keys: ALL_KEYS,
    index,
    term: 5,
    async *chunks() {
      yield* image;
    },
    assertCurrent: () => undefined,
  });
  nowMs += 60_000;
  return `0/${latest.path}`;
}

/** Tests share the large images, since those take long to make and nobody changes them. */
const largeImages = new Map<number, readonly Uint8Array[]>();
afterAll(() => largeImages.clear());

async function largeImageOf(filling: number): Promise<readonly Uint8Array[]> {
  const known = largeImages.get(filling);
  if (known !== undefined) return known;
  const engine = new MemoryEngine();
  const batch = new WriteBatch();
  for (let row = 0; row < 12; row++) {
    batch.put(Uint8Array.of(0, 0, 200, row), new Uint8Array(PART_BYTES / 8).fill(filling));
  }
  await engine.write(batch);
  // Without the row of facts it is of index 0.
  const image = await imageOf(engine);
  largeImages.set(filling, image);
  return image;
}

async function imageOf(engine: MemoryEngine): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  const image = await PartitionImage.take(engine, 0);
  for await (const chunk of image.chunks()) chunks.push(chunk);
  return chunks;
}

function restore(): Promise<ClusterSeedData> {
  return readSeedFromSnapshots({
    store,
    isNamed: false,
    clusterName: "c",
    isForced: false,
    addedDocuments: async () => [],
    // All images here say that they are of index 0.
    verifyImage: (chunks) => verifyImage(chunks, 0),
    metrics: {
      uploads: { add: () => undefined },
      failedUploads: { add: () => undefined },
      uploadDuration: { observe: () => undefined },
      downloadDuration: { observe: () => undefined },
      failedDownloads: { add: () => undefined },
    },
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    logger,
  });
}

/** What staging does with a seed: reads images until one is whole. */
async function restoredIndex(): Promise<number> {
  let partition: PartitionSeedData | undefined = (await restore()).partitions[0];
  for (;;) {
    if (partition === undefined) throw new Error("There is no partition");
    try {
      for await (const _ of partition.chunks()) {
        // Written to disk.
      }
      return partition.index;
    } catch (error) {
      const next: PartitionSeedData | undefined = await partition.replacement?.(error);
      if (next === undefined) throw error;
      partition = next;
    }
  }
}

describe("the newest snapshot that can be read is taken, with a warning, if the newest one", () => {
  test.each<[string, (folder: string) => unknown, string]>([
    [
      "has a flipped bit in its last part",
      (at) => store.damage(`${at}/image-00001.bin`, 9),
      "checksum",
    ],
    ["has lost its last part", (at) => store.objects.delete(`${at}/image-00001.bin`), "missing"],
    ["has a part that is cut off", (at) => cut(`${at}/image-00000.bin`), "checksum"],
    ["has lost its metadata", (at) => store.objects.delete(`${at}/metadata.json`), "missing"],
    ["has metadata that is cut off", (at) => cut(`${at}/metadata.json`), "no JSON"],
    [
      "has other keys by a flipped digit",
      (at) => change(`${at}/metadata.json`, '"0"', '"1"'),
      "keys",
    ],
  ])("%s", async (_, breakIt, reason) => {
    await write(1);
    await write(2);
    breakIt(await write(3));

    expect(await restoredIndex()).toBe(2);

    expect(warnings).toHaveLength(1);
    expect(warnings[0]?.[1]).toMatchObject({
      snapshot: "snap_020202020202020202020202",
      createdAt: "2026-01-02T03:01:00.000Z",
      age: "2m",
      unusable: [expect.stringMatching(`^snap_0303.* of 2026-01-02T03:02.*${reason}`)],
    });
  });

  test("holds rows that were damaged before they were exported", async () => {
    await write(1);
    const engine = new MemoryEngine();
    const chunks = await imageOf(engine);
    const last = chunks.at(-1) as Uint8Array;
    last[last.length - 1] = (last[last.length - 1] as number) ^ 1;
    await write(2, chunks);

    expect(await restoredIndex()).toBe(1);
  });
});

test.each([
  ["damaged", () => store.damage("0/latest.json", 0)],
  ["missing", () => store.objects.delete("0/latest.json")],
  ["naming what there is not", () => change("0/latest.json", /snap_0/g, "snap_f")],
])("a list of snapshots that is %s does not matter", async (_, breakIt) => {
  await write(1);
  await write(2);
  breakIt();

  expect(await restoredIndex()).toBe(2);
});

test.each<[string, (key: string) => unknown]>([
  ["damaged", (key) => store.damage(key, 0)],
  ["missing", (key) => store.objects.delete(key)],
])("a newer snapshot is named if both the list and its metadata are %s", async (_, breakIt) => {
  await write(1);
  breakIt(`${await write(2)}/metadata.json`);
  breakIt("0/latest.json");

  expect(await restoredIndex()).toBe(1);
  expect(warnings.at(-1)?.[1]).toMatchObject({ unusable: [expect.stringContaining("snap_0202")] });
});

test("when none can be read, the error says what is wrong with each", async () => {
  for (const index of [1, 2]) store.damage(`${await write(index)}/image-00000.bin`, 1);

  await expect(restoredIndex()).rejects.toMatchObject({
    code: "SNAPSHOT_DAMAGED",
    message: expect.stringMatching(/snap_0202.*Nor can older ones.*snap_0101/),
  });
});

test("a store that does not answer stops it: nothing older is taken", async () => {
  await write(1);
  const newest = await write(2);
  store.onGet = (key) => {
    if (key === `${newest}/image-00001.bin`) throw unavailable();
  };

  await expect(restoredIndex()).rejects.toMatchObject({ code: "OBJECT_STORE_UNAVAILABLE" });
});

test("a snapshot of a later version is not passed over", async () => {
  await write(1);
  change(`${await write(2)}/metadata.json`, '"version": 1', '"version": 2');

  await expect(restoredIndex()).rejects.toMatchObject({ code: "SNAPSHOT_TOO_NEW" });
});

test("a document that has changed is refused", async () => {
  await write(1);
  const before = Buffer.from("services").toString("base64");
  change("cluster.json", before, Buffer.from("servicez").toString("base64"));

  await expect(restore()).rejects.toMatchObject({
    code: "SNAPSHOT_DAMAGED",
    message: expect.stringContaining("schema/registry"),
  });
});

function cut(key: string): void {
  const object = store.objects.get(key);
  if (object === undefined) throw new Error(`There is no ${key}`);
  store.objects.set(key, { ...object, bytes: object.bytes.subarray(0, object.bytes.length - 5) });
}

function change(key: string, from: string | RegExp, to: string): void {
  const object = store.objects.get(key);
  const before = new TextDecoder().decode(object?.bytes);
  const after = before.replace(from, to);
  expect(after).not.toBe(before);
  store.objects.set(key, { version: "changed", bytes: new TextEncoder().encode(after) });
}
