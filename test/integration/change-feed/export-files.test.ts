// Exports that are interrupted at each step, or overtaken, on real tables and a real folder.
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type ExportTask, exportFile, lastDueMs } from "#change-feed/export-files";
import { FeedPartitions } from "#change-feed/feed-partitions";
import { DEFAULT_CHOICES } from "#change-feed/settings";
import { PARTITION_ID, repliesOf, TestPartition } from "#fixtures/partition";
import { requestId } from "#fixtures/partition-commands";
import type { InspectedPartition, Inspector, PartitionHost } from "#partition";
import type { ChangeLogRequest } from "#state-machine";
import { backgroundScheduler } from "#telemetry";
import { readParquet } from "./feed-clients.ts";

const DAY_MS = 24 * 60 * 60_000;
const DOCUMENT = { version: 1, revision: 1, settings: { ...DEFAULT_CHOICES, feedId: 7 } } as const;

let folder: string;
let partition: TestPartition;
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
    processor: () => partition,
    inspect: ({ request }: { request: unknown }) => inspector({} as InspectedPartition, request),
    async requestByPartitionKey(_key: bigint, request: ChangeLogRequest) {
      await beforeWrite();
      return repliesOf(await partition.apply({ ...request, requestId: requestId(1) }))[0];
    },
  } as unknown as PartitionHost;
  const partitionKeys = new Map([[PARTITION_ID, 0n]]);
  const options = { host, partitionKeys, scheduler: backgroundScheduler, sealing: () => undefined };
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
  while ((await exportFile(PARTITION_ID, { ...task, until })) !== "done");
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
  60_000,
);

test("the daily export takes the changes before its time, in a file for each day", async () => {
  for (const timeMs of [DAY_MS - 1, DAY_MS, 2 * DAY_MS - 60_001, 2 * DAY_MS - 60_000]) {
    partition.nowMs = timeMs;
    await change();
  }

  await exportAll({ ...task.until, timeMs: lastDueMs("23:59", 2 * DAY_MS + 5_000) });

  expect(readdirSync(folder).sort()).toEqual(["date=1970-01-01", "date=1970-01-02"]);
  expect(await numbers()).toEqual([1, 2, 3]);
}, 60_000);

test("a destination that has never got a file notices what the retention has removed", async () => {
  const settings = { ...DOCUMENT.settings, export: { destination: "files", at: "00:00" } };
  await task.partitions.configure(PARTITION_ID, { ...DOCUMENT, settings });
  await change();
  partition.nowMs += 4 * DAY_MS;
  await change();

  await expect(exportAll()).rejects.toMatchObject({ code: "CURSOR_EXPIRED" });
});
