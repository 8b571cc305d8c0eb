import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  CATALOG_KEY,
  encodeBackupFile,
  manifestKey,
  segmentKey,
} from "#backup/backups/backup-format";
import { NodeRestore } from "#backup/restore/restore";
import type { NodeSnapshotsOptions } from "#backup/snapshots/node-snapshots";
import { encodeSnapshotJson, latestFileKey } from "#backup/snapshots/snapshot-format";
import { ByteWriter } from "#base/byte-writer";
import { encodeJson } from "#base/json-bytes";
import type { ClusterSeedData } from "#cluster";
import { encodeRecord } from "#core/records/command-codec";
import { loadConfiguration } from "#platform/config/index";
import { encodeLogEntries } from "#runtime/partition/backup/log-blocks";
import { encodeImageBlock, IMAGE_BLOCK_KINDS } from "#runtime/partition-store/index";
import { FakeLogger } from "../../api/ingress/support.ts";
import { MemoryStore } from "../snapshots/memory-store.ts";

/** Of each of two partitions; together more than a restore keeps in memory. */
const ARCHIVED_BYTES = 13 * 1024 * 1024;

/** A backup without images, and one segment of records behind it. */
async function storeWithLongArchive(): Promise<MemoryStore> {
  const store = new MemoryStore();
  const inline = (bytes: Uint8Array) => ({ base64: Buffer.from(bytes).toString("base64") });
  const cutAt = (at: number) => ({ number: at, timeMs: at, indexes: [at, at], terms: [1, 1] });
  const log = { chain: 1, segment: 1 };
  const sizes = { durationMs: 0, bytes: 0, writtenBytes: 0, partitionCount: 2 };
  const partition = { index: 1, image: [], records: [] };
  const manifest = {
    ...{ id: 1, log, cut: cutAt(1), clusterName: "c", clusterFingerprint: "1", hasKeys: false },
    summary: { name: "a", time: new Date(1).toISOString(), build: "1", format: 4, ...sizes },
    documents: inline(encodeJson([])),
    partitions: [partition, partition],
  };
  const writer = new ByteWriter();
  const mark = encodeRecord({ timeMs: 1, command: { kind: "mark-cut", cut: 1 } });
  encodeLogEntries(writer, [{ index: 2, term: 1, data: mark }]);
  const first = encodeImageBlock(IMAGE_BLOCK_KINDS.records, writer.finish());
  const parts = [inline(first), inline(new Uint8Array(ARCHIVED_BYTES - first.length))];
  const segment = { format: 4, hasKeys: false, after: [1, 1], cuts: [cutAt(2)] };
  await store.put(manifestKey(1), encodeBackupFile(manifest));
  const catalog = { ...manifest, lastId: 1, backups: [manifest], removing: [] };
  await store.put(CATALOG_KEY, encodeBackupFile(catalog));
  await store.put(segmentKey(log), encodeBackupFile({ ...segment, records: [parts, parts] }));
  return store;
}

async function archivedBytesOf(seed: ClusterSeedData, partitionId: number): Promise<number> {
  const sizes: number[] = [];
  for await (const { length } of seed.partitions[partitionId]?.chunks() ?? []) sizes.push(length);
  // The first chunk tells the index of the image.
  return sizes.slice(1).reduce((sum, size) => sum + size, 0);
}

test("nodes that share a base-dir and restore at the same time each get the whole archive", async () => {
  const folder = mkdtempSync(join(tmpdir(), "restore-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const store = await storeWithLongArchive();
  const seedOf = (name: string) => {
    const environment = {
      STET_BASE_DIR: folder,
      STET_NODE_NAME: name,
      STET_WORKER__SNAPSHOTS__RESTORE: "paused",
      STET_WORKER__SNAPSHOTS__RESTORE_FROM: "file:///backups",
    };
    const { configuration } = loadConfiguration({ environment, hostName: "", readFile: () => "" });
    const world = { openObjectStore: () => store };
    const options = { configuration, world, logger: new FakeLogger(), clock: { nowMs: () => 0 } };
    return new NodeRestore(options as unknown as NodeSnapshotsOptions).find();
  };
  const [first, second] = [await seedOf("first"), await seedOf("second")];

  const read = [
    await archivedBytesOf(first, 0),
    await archivedBytesOf(second, 0),
    await archivedBytesOf(second, 1),
    await archivedBytesOf(first, 1),
  ];

  expect(read).toEqual(Array(4).fill(ARCHIVED_BYTES));
});

test("a restore says so if it takes the backup because it cannot read the snapshots", async () => {
  const folder = mkdtempSync(join(tmpdir(), "restore-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [backups, snapshots] = [await storeWithLongArchive(), new MemoryStore()];
  const error = new Error("the store does not answer");
  vi.spyOn(snapshots, "get").mockRejectedValue(error);
  const environment = {
    STET_BASE_DIR: folder,
    STET_CLUSTER_NAME: "c",
    STET_BACKUP__DESTINATION: "file:///backups",
    STET_WORKER__SNAPSHOTS__DESTINATION: "file:///snapshots",
    STET_WORKER__SNAPSHOTS__RESTORE: "paused",
  };
  const { configuration } = loadConfiguration({ environment, hostName: "n", readFile: () => "" });
  const stores = [backups, snapshots];
  const world = { openObjectStore: () => stores.shift() };
  const logger = new FakeLogger();
  const warn = vi.spyOn(logger, "warn");
  const options = { configuration, world, logger, clock: { nowMs: () => 0 } };

  const seed = await new NodeRestore(options as unknown as NodeSnapshotsOptions).find();

  expect([seed.partitionCount, warn.mock.calls]).toEqual([
    2,
    [[expect.stringContaining("snapshots may be newer"), { partition: 0, error }]],
  ]);
});

/** A store with nothing but the lists of snapshots, one for each partition. */
async function storeWithSnapshotsOf(timesMs: readonly number[]): Promise<MemoryStore> {
  const store = new MemoryStore();
  for (const [id, timeMs] of timesMs.entries()) {
    const created_at = new Date(timeMs).toISOString();
    const snapshot = { snapshot_id: "s", min_applied_lsn: 1, path: "s", created_at, bytes: 1 };
    const origin = { cluster_name: "c", cluster_fingerprint: "1", node_name: "n" };
    const latest = { ...origin, ...snapshot, partition_id: id, retained_snapshots: [snapshot] };
    await store.put(latestFileKey(id), encodeSnapshotJson(latest));
  }
  return store;
}

const ALL = [CATALOG_KEY, manifestKey(1)];

// A node that chooses the snapshots finds their data missing.
test.each([
  ["a newer manifest", [manifestKey(9)], [], "BACKUP_DAMAGED", 0],
  ["all backups", ALL, [], "BACKUP_DAMAGED", 0],
  ["all backups, beside an older snapshot", ALL, [2, 0], "BACKUP_DAMAGED", 0],
  ["all backups, beside newer snapshots", ALL, [2, 2], "SNAPSHOT_MISSING", 2],
])("a node reports damage of %s", async (_, keys, timesMs, code, warnings) => {
  const stores = [await storeWithLongArchive(), await storeWithSnapshotsOf(timesMs)];
  for (const key of keys) await stores[0]?.put(key, new Uint8Array());
  const environment = {
    STET_BACKUP__DESTINATION: "file:///backups",
    STET_WORKER__SNAPSHOTS__DESTINATION: "file:///snapshots",
    STET_WORKER__SNAPSHOTS__RESTORE: "paused",
  };
  const { configuration } = loadConfiguration({ environment, hostName: "n", readFile: () => "" });
  const logger = new FakeLogger();
  const warn = vi.spyOn(logger, "warn");
  const world = { openObjectStore: () => stores.shift() };
  const options = { configuration, world, logger, metrics: {} };

  const found = new NodeRestore(options as unknown as NodeSnapshotsOptions).find();

  await expect(found).rejects.toMatchObject({ code });
  expect(warn).toHaveBeenCalledTimes(warnings);
});
