import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { decode } from "#base/wire-codec";
import { encodeFeedEvent, type FeedEvent, toFeedEvent } from "#connectors/change-feed/feed-event";
import { findChangeSink } from "#connectors/change-feed/feed-partitions";
import { DEFAULT_FEED_SETTINGS, FEED_DOCUMENT_NAME } from "#connectors/change-feed/settings";
import { changeRowCodec } from "#core/records/change-codec";
import {
  type ChangeLogHead,
  type ChangeSink,
  changeLogEndPosition,
} from "#core/state-machine/index";
import type { TestPartition } from "#fixtures/partition";
import { SimRandom } from "../../../simulation/sim-random.ts";
import { optionsFor, PlainCluster } from "./plain-cluster.ts";
import { Workload } from "./workload.ts";

const [KAFKA, FILES] = ["kafka://main/changes", "s3://bucket/changes"];
const SETTINGS = { feedId: 77, only: undefined, retentionMs: 1e9, bytesMax: 1_200_000 };

/** A cluster with changes. In each partition, each destination has another part of them. */
async function withFeed(partitionCount: number) {
  const cluster = await PlainCluster.empty(partitionCount);
  const destinations = {
    kafka: { cluster: "main", topic: "changes" },
    export: { destination: FILES, at: "00:00" },
  };
  const settings = { ...DEFAULT_FEED_SETTINGS, feedId: SETTINGS.feedId, ...destinations };
  const contents = encodeJson({ version: 1, revision: 5, settings });
  cluster.documents = [{ name: FEED_DOCUMENT_NAME, contents }];
  await cluster.applyEverywhere(configure(5, SETTINGS));
  const workload = new Workload(partitionCount);
  await workload.begin(cluster, 6);
  const random = new SimRandom(partitionCount);
  for (const partition of cluster.partitions) {
    for (const name of [KAFKA, FILES]) {
      const number = random.nextBelow(changeLogEndPosition(headOf(partition)).number + 1);
      await moveSink(partition, name, { position: { number, mark: 0 } });
    }
  }
  return { cluster, workload };
}

function configure(revision: number, settings: typeof SETTINGS | undefined) {
  return { kind: "configure-changes", revision, settings, requestId: undefined } as const;
}

async function moveSink(partition: TestPartition, name: string, change: Partial<ChangeSink>) {
  const from = findChangeSink(headOf(partition), name);
  const move = { feedId: SETTINGS.feedId, from, to: { ...from, ...change } };
  await partition.apply({ kind: "move-change-sink", ...move, requestId: undefined });
}

function headOf({ store }: TestPartition): ChangeLogHead {
  return store.changes.head as ChangeLogHead;
}

/** What a destination has yet to get, or all changes; checks that the marks form a chain. */
async function eventsOf(cluster: PlainCluster, name = "a new destination"): Promise<FeedEvent[]> {
  const events: FeedEvent[] = [];
  for (const [id, partition] of cluster.partitions.entries()) {
    await partition.flush();
    const head = headOf(partition);
    const { position } = findChangeSink(head, name);
    const rows = (await partition.store.changes.page(position.number)).map((row) =>
      decode(changeRowCodec, row),
    );
    expect(rows.slice(1).map((row) => row.previousMark)).toEqual(
      rows.slice(0, -1).map((row) => row.mark),
    );
    expect(position.number + rows.length).toBe(changeLogEndPosition(head).number);
    events.push(...rows.flatMap((row) => toFeedEvent(id, row, undefined) ?? []));
  }
  return events;
}

const idsOf = (events: readonly FeedEvent[]) => events.map(({ id }) => id).sort();
const byKey = (events: readonly FeedEvent[]) =>
  Map.groupBy(events, ({ key, invocationId }) => key ?? invocationId);
const printed = (events: readonly FeedEvent[]) =>
  new Map([...byKey(events)].map(([key, own]) => [key, own.map(encodeFeedEvent)]));

test.each([[[2, 5]], [[5, 2]], [[4, 3, 1]]])(
  "with %j partitions, changes keep their ids and order, and each is exported once",
  async ([first = 1, ...later]) => {
    const { cluster, workload } = await withFeed(first);
    const [kept, unexported, unpublished] = [
      await eventsOf(cluster),
      await eventsOf(cluster, FILES),
      await eventsOf(cluster, KAFKA),
    ];

    let resized = cluster;
    for (const count of later) resized = await resized.resized(count);
    await workload.finish(resized);

    const oldIds = new Set(idsOf(kept));
    const isOld = ({ id }: FeedEvent) => oldIds.has(id);
    const events = await eventsOf(resized);
    const added = events.filter((event) => !isOld(event));
    expect(unexported.length).toBeGreaterThan(0);
    expect(unexported.length).toBeLessThan(kept.length);
    expect(printed(events.filter(isOld))).toEqual(printed(kept));
    expect(idsOf(await eventsOf(resized, FILES))).toEqual(idsOf([...unexported, ...added]));
    const published = idsOf(await eventsOf(resized, KAFKA));
    expect(published).toEqual(expect.arrayContaining(idsOf([...unpublished, ...added])));
    // Consumers of Kafka may drop what is not above the last number of its key.
    for (const numbers of [...byKey(events).values()].map((own) => own.map((e) => e.number))) {
      expect(numbers).toEqual([...new Set(numbers)].sort((left, right) => left - right));
    }
    const shares = resized.partitions.map((partition) => headOf(partition).settings?.bytesMax ?? 0);
    expect(shares.reduce((sum, share) => sum + share)).toBe(first * SETTINGS.bytesMax);
  },
);

test("a feed that one partition knows to be off is off, and has no changes", async () => {
  const { cluster } = await withFeed(2);
  cluster.documents = [];
  await cluster.partitions[1]?.apply(configure(6, undefined));

  const resized = await cluster.resized(3);

  const off = { revision: 6, settings: undefined, segments: [] };
  expect(resized.partitions.map(headOf)).toMatchObject([off, off, off]);
  expect(await eventsOf(resized)).toEqual([]);
});

test("a file that was being written at the cut is named in a warning", async () => {
  const { cluster } = await withFeed(2);
  const planned = { position: { number: 3, mark: 0 }, plannedUpTo: 5 };
  await moveSink(cluster.partitions[1] as TestPartition, FILES, planned);
  const warnings: unknown[] = [];
  const warn = (_text: string, fields?: unknown) => void warnings.push(fields);

  await cluster.resized(1, { logger: { ...optionsFor(1, {}).logger, warn } });

  expect(warnings).toEqual([{ destination: FILES, file: "1-000000000004-*.parquet" }]);
});

test("a destination that has lost changes is refused, unless it is a former one", async () => {
  const { cluster } = await withFeed(2);
  const partition = cluster.partitions[1] as TestPartition;
  await moveSink(partition, KAFKA, { position: { number: 0, mark: 0 } });
  partition.nowMs += 2 * SETTINGS.retentionMs;
  await partition.apply(configure(5, SETTINGS));

  await expect(cluster.resized(1)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("stet change-feed skip-lost"),
  });
  cluster.documents = [];
  await expect(cluster.resized(1)).resolves.toBeDefined();
});
