// What a restored cluster makes of the subscriptions of its original, and where they read on.
import { expect, test } from "vitest";
import { restoredSubscriptionNote } from "#connectors/subscriptions/after-restore";
import { LowWatermarkReporter } from "#connectors/subscriptions/low-watermarks";
import { PartitionBatchSender } from "#connectors/subscriptions/producer-link";
import {
  type StoredSubscription,
  SubscriptionRegistry,
} from "#connectors/subscriptions/subscription-registry";
import type { CommandOf } from "#core/state-machine/index";
import { repliesOf, TestPartition } from "#fixtures/partition";
import { requestId } from "#fixtures/partition-commands";
import { ingest } from "#fixtures/partition-producers";
import type { PartitionReply } from "#runtime/partition/index";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const common = { epoch: 1, soughtStreams: {}, isPaused: false };
const topic = {
  ...common,
  id: "sub_1",
  options: { "group.id": "g" },
} as unknown as StoredSubscription;
const table = { ...common, id: "sub_2", options: {} } as StoredSubscription;

async function original() {
  const documents = new MemoryDocuments();
  const open = (fingerprint: string) =>
    SubscriptionRegistry.open(documents, fingerprint, SILENT_LOGGER);
  await (await open("1")).change(() => ({ epoch: 1, subscriptions: [topic, table] }));
  return open;
}

test("a copy reads topics in a group of its own, and no outbox before an operator says so", async () => {
  const open = await original();

  const { subscriptions } = (await open("2")).view();

  expect(subscriptions).toMatchObject([
    { isPaused: false, options: { "group.id": "g-restored-2" } },
    { isPaused: true, pauseReason: expect.stringContaining("their calls are lost") },
  ]);
  expect(subscriptions.map(restoredSubscriptionNote)).toEqual([
    expect.stringContaining("g-restored-2"),
    expect.stringContaining("stet subscriptions resume sub_2"),
  ]);
  expect((await open("1")).view().subscriptions).toEqual([topic, table]);
});

test("what an operator changes in a copy stays, until that is restored in turn", async () => {
  const open = await original();
  await (await open("2")).change(({ epoch, subscriptions }) => ({
    epoch,
    subscriptions: subscriptions.map((each) => ({ ...each, isPaused: false })),
  }));

  expect((await open("2")).view().subscriptions).toMatchObject([
    { options: { "group.id": "g-restored-2" } },
    { isPaused: false },
  ]);
  expect((await open("3")).view().subscriptions).toMatchObject([
    { options: { "group.id": "g-restored-3" } },
    { isPaused: true },
  ]);
});

async function twoPartitions() {
  const both = [await TestPartition.open(), await TestPartition.open()] as const;
  const request = async (id: number, batch: object) => {
    const command = { ...batch, requestId: requestId(1) } as CommandOf<"ingest">;
    return repliesOf(await both[id as 0 | 1].apply(command))[0] as PartitionReply;
  };
  const partitions = {
    ids: () => [0, 1],
    ledIds: () => [],
    partitionOf: () => 0,
    format: () => 5,
    request,
  };
  const linkOf = (change: object = {}) =>
    new PartitionBatchSender({ ...topic, ...change }, partitions);
  return { both, linkOf };
}

test("a stream is read on where the partition that is furthest behind ends", async () => {
  const { both, linkOf } = await twoPartitions();
  const link = linkOf();
  await both[0].apply(ingest([7, 20]));
  expect((await link.standing("0")).resumeOffset).toBeUndefined();

  await link.setLowWatermark("0", { offset: 0 });
  expect((await link.standing("0")).resumeOffset).toBe(0);
  await both[1].apply(ingest([8]));
  expect((await link.standing("0")).resumeOffset).toBe(9);
  await link.setLowWatermark("0", { offset: 15 });
  await link.setLowWatermark("0", { offset: 10 });
  expect((await link.standing("0")).resumeOffset).toBe(15);
  expect((await link.standing("0")).highestOffset).toBe(20);
});

test("a floor may get its landmark later, and a higher floor replaces both", async () => {
  const link = (await twoPartitions()).linkOf();
  const landmarks: (readonly string[])[] = [];
  expect(await link.streams()).toEqual([]);

  for (const place of [
    { offset: 5 },
    { offset: 5, fingerprint: "a" },
    { offset: 5 },
    { offset: 4, fingerprint: "b" },
    { offset: 6 },
  ]) {
    await link.setLowWatermark("0@t", place);
    landmarks.push((await link.standing("0@t")).fingerprints);
  }

  expect(landmarks).toEqual([[], ["a"], ["a"], ["a"], []]);
  expect(await link.streams()).toEqual(["0@t"]);
});

test.each([
  ["one stream", { soughtStreams: { 0: 2 } }],
  ["all streams", { epoch: 2 }],
])("after a seek of %s, the floor from before does not count", async (_, change) => {
  const { linkOf } = await twoPartitions();
  await linkOf().setLowWatermark("0", { offset: 50 });

  expect((await linkOf(change).standing("0")).resumeOffset).toBeUndefined();
  await linkOf(change).setLowWatermark("0", { offset: 3 });

  await expect(linkOf().setLowWatermark("0", { offset: 60 })).rejects.toThrow("sought");
  expect((await linkOf(change).standing("0")).resumeOffset).toBe(3);
});

test("floors are set at the start, then by how much a stream moves, and again after a failure", async () => {
  let nowMs = 0;
  const told: number[] = [];
  const floors = new LowWatermarkReporter({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    signal: new AbortController().signal,
    setLowWatermark: async (_stream, { offset }) => {
      if (offset === 4) throw new Error("no leader");
      told.push(offset);
    },
  });
  const reports = [
    [0, 4],
    [1, 5],
    [2, 2_000],
    [31, 2_001],
    [200, 2_002],
    [331, 2_003],
    [900, 2_003],
  ];

  for (const [seconds = 0, offset = 0] of reports) {
    nowMs = seconds * 1_000;
    floors.reached("0", { offset });
    await new Promise(setImmediate);
  }

  expect(told).toEqual([5, 2_001, 2_003]);
});
