// Exports that are interrupted at each step, or overtaken, on real tables and a real folder.
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { backgroundScheduler } from "#async/timers";
import { ChangeFeed, type ChangeFeedOptions } from "#connectors/change-feed/change-feed";
import {
  type ExportTask,
  exportNextFile,
  lastExportDueMs,
} from "#connectors/change-feed/export-files";
import {
  FeedPartitions,
  type FeedPartitionsOptions,
} from "#connectors/change-feed/feed-partitions";
import { DEFAULT_FEED_SETTINGS } from "#connectors/change-feed/settings";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { ChangeLogRequest } from "#core/state-machine/index";
import { PARTITION_ID, repliesOf, TestPartition } from "#fixtures/partition";
import { requestId } from "#fixtures/partition-commands";
import { silentMetrics } from "#fixtures/silent-metrics";
import { createMetrics } from "#platform/telemetry/index";
import type { InspectedPartition, Inspector, PartitionHost } from "#runtime/partition/index";
import { MemoryDocuments } from "../admin/admin-harness.ts";
import { readParquet } from "./feed-clients.ts";

const DAY_MS = 24 * 60 * 60_000;
const DOCUMENT = {
  version: 1,
  revision: 1,
  settings: { ...DEFAULT_FEED_SETTINGS, feedId: 7 },
} as const;

let folder: string;
let partition: TestPartition;
let options: FeedPartitionsOptions;
let task: ExportTask;
/** Runs before each write to the log or to the folder. */
let beforeWrite: () => Promise<void>;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "change-feed-"));
  partition = await TestPartition.open();
  beforeWrite = async () => undefined;
  let inspector: Inspector;
  const host = {
    addInspector: (_name: string, added: Inspector) => {
      inspector = added;
    },
    processor: () => ({ store: partition.store, isLeader: true }),
    inspect: ({ request }: { request: unknown }) => inspector({} as InspectedPartition, request),
    async requestByPartitionKey(_key: bigint, request: ChangeLogRequest) {
      await beforeWrite();
      return repliesOf(await partition.apply({ ...request, requestId: requestId(1) }))[0];
    },
  } as unknown as PartitionHost;
  const partitionKeys = new Map([[PARTITION_ID, 0n]]);
  options = { host, partitionKeys, scheduler: backgroundScheduler, encryption: () => undefined };
  const put = async (key: string, bytes: Uint8Array): Promise<string> => {
    await beforeWrite();
    mkdirSync(dirname(join(folder, key)), { recursive: true });
    writeFileSync(join(folder, key), bytes);
    return "";
  };
  const partitions = new FeedPartitions(options, async () => DOCUMENT);
  const until = { number: Number.POSITIVE_INFINITY, timeMs: Number.POSITIVE_INFINITY };
  task = { partitions, store: { put }, feedId: 7, sinkName: "files", until };
  await partitions.configure(PARTITION_ID, DOCUMENT);
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

async function change(): Promise<void> {
  const names = {
    serviceType: "virtual-object",
    service: "Cart",
    key: "k",
    scope: undefined,
  } as const;
  const mutation = { ...names, expectedVersion: undefined, state: [], waiter: undefined };
  await partition.apply({ kind: "patch-state", mutation, requestId: undefined });
  await partition.flush();
}

async function exportAll(until = task.until): Promise<void> {
  while ((await exportNextFile(PARTITION_ID, { ...task, until })) !== "done");
}

const numbers = async () =>
  (await readParquet(folder, "number")).map(({ number }) => Number(number));

test.each([
  ["dies", 1],
  ["dies", 2],
  ["dies", 3],
  ["stalls", 1],
  ["stalls", 2],
  ["stalls", 3],
])(
  "each change is in one file if a node %s before write %i, and another takes over",
  async (fate, step) => {
    await change();
    await change();
    let writes = 0;
    beforeWrite = async () => {
      if (++writes !== step) return;
      await change();
      await exportAll();
      if (fate === "dies") throw new Error("died");
    };

    const exported = exportAll().then(
      () => "stalls",
      () => "dies",
    );

    expect(await exported).toBe(fate);
    expect(await numbers()).toEqual([1, 2, 3]);
  },
);

test("a cluster with another history replaces no file of the original", async () => {
  const original = partition;
  const copy = await TestPartition.open();
  for (const [each, laterMs] of [
    [original, 1],
    [copy, 2],
  ] as const) {
    partition = each;
    await task.partitions.configure(PARTITION_ID, DOCUMENT);
    await change();
    partition.nowMs += laterMs;
    await change();
    await exportAll();
  }

  expect((await numbers()).sort()).toEqual([1, 1, 2, 2]);
});

test("the daily export takes the changes before its time, in a file for each day", async () => {
  for (const timeMs of [DAY_MS - 1, DAY_MS, 2 * DAY_MS - 60_001, 2 * DAY_MS - 60_000]) {
    partition.nowMs = timeMs;
    await change();
  }

  await exportAll({ ...task.until, timeMs: lastExportDueMs("23:59", 2 * DAY_MS + 5_000) });

  expect(readdirSync(folder).sort()).toEqual(["date=1970-01-01", "date=1970-01-02"]);
  expect(await numbers()).toEqual([1, 2, 3]);
});

test("a destination that has never got a file notices what the retention has removed", async () => {
  const settings = { ...DOCUMENT.settings, export: { destination: "files", at: "00:00" } };
  await task.partitions.configure(PARTITION_ID, { ...DOCUMENT, settings });
  await change();
  partition.nowMs += 4 * DAY_MS;
  await change();

  await expect(exportAll()).rejects.toMatchObject({ code: "CURSOR_EXPIRED" });
});

/** The whole feed, on the clock of the partition; `looks` waits for rounds of its keeper. */
async function openFeed(cluster: { format: number; isPaused: boolean; isDrill?: true }) {
  let count = 0;
  const feed = await ChangeFeed.open({
    ...options,
    logger: silentMetrics(),
    metrics: createMetrics({ clusterName: "c", nodeName: "n", version: "1" }).changeFeed,
    producer: silentMetrics(),
    scheduler: { after: (_delayMs, call) => backgroundScheduler.after(2, call) },
    clock: { nowMs: () => partition.nowMs, monotonicMs: () => 0 },
    random: { nextBelow: () => 0, nextBytes: (length) => new Uint8Array(length).fill(1) },
    conditions: silentMetrics<ChangeFeedOptions["conditions"]>({ replace: () => void count++ }),
    documents: new MemoryDocuments(),
    format: () => cluster.format,
    isPaused: () => cluster.isPaused,
    isDrill: cluster.isDrill === true,
    openStore: async () => ({ ...task.store, close: () => undefined }) as never,
  });
  onTestFinished(() => feed.close());
  const looks = (goal = count + 20) => vi.waitUntil(() => count >= goal, 50_000);
  return { feed, looks };
}

test("a drill exports nothing, and removes its changes after the retention", async () => {
  const { feed, looks } = await openFeed({ format: NEWEST_FORMAT, isPaused: false, isDrill: true });
  await feed.enable({ export: { destination: "files", at: "02:30" } });
  await change();
  partition.nowMs += 2 * DAY_MS;
  await looks();
  expect(await feed.status()).toMatchObject({ changes: 1, export: { waiting: 1 } });

  partition.nowMs += 2 * DAY_MS;

  await expect.poll(() => feed.status()).toMatchObject({ changes: 0, export: { lost: 1 } });
});

test("the export starts by itself at its time, and not while the cluster is paused", async () => {
  const cluster = { format: NEWEST_FORMAT, isPaused: false };
  const { feed, looks } = await openFeed(cluster);
  const waiting = async () =>
    ((await feed.status()) as { export: { waiting: number } }).export.waiting;
  const dueMs = Date.parse("1970-01-02T02:30:00Z");
  partition.nowMs = dueMs - 60_000;
  await feed.enable({ export: { destination: "files", at: "02:30" } });
  await change();
  partition.nowMs = dueMs - 1;
  await looks();
  expect(partition.store.changes.head?.sinks).toMatchObject([{ plannedUpTo: undefined }]);
  expect(await waiting()).toBe(1);

  cluster.isPaused = true;
  partition.nowMs = dueMs;
  await change();
  await looks();
  await expect(feed.export(undefined)).rejects.toMatchObject({ code: "CLUSTER_PAUSED" });
  expect(await waiting()).toBe(2);

  cluster.isPaused = false;
  await expect.poll(waiting).toBe(1);
  expect(await numbers()).toEqual([1]);
});

test.each(["gs://bucket", "az://container"])(
  "an export to %s waits for the upgrade",
  async (destination) => {
    const { feed } = await openFeed({ format: 4, isPaused: false });

    const enabling = feed.enable({ export: { destination, at: "00:00" } });

    await expect(enabling).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
  },
);

test("the feed cannot be turned on before an upgrade is finished", async () => {
  const { feed } = await openFeed({ format: 3, isPaused: false });

  await expect(feed.enable({})).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });

  expect(await feed.status()).toEqual({ enabled: false });
});
