/** A subscription's Kafka connections, and helpers that read offsets and records through them. */
import type { ProgressQueries, Subscription } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";
import type { KafkaClient, TopicMetadata } from "../client/brokers.ts";
import { type FetchedPartition, fetchRecords } from "../client/fetch-records.ts";
import { listOffsets } from "../client/offsets.ts";
import { enumProperty, type KafkaProperties, numberProperty } from "../properties.ts";
import { BatchUnpacker } from "./batch-unpacker.ts";
import type { ConsumerGroup } from "./group.ts";

/**
 * The Kafka clients of a subscription. Unlike `SubscriptionClient`, they can be used before the
 * subscription is stored.
 */
export interface KafkaConnections {
  /** The cluster's properties, overridden by the subscription's options. */
  readonly properties: KafkaProperties;
  readonly brokers: KafkaClient;
  readonly group: ConsumerGroup;
}

export interface SubscriptionClient extends KafkaConnections {
  readonly subscription: Subscription;
  readonly progress: ProgressQueries;
  /** A drill shares the topic for dead letters with production, and must not write to it. */
  readonly isDrill?: boolean;
}

export function partitionsOf({ leaders }: TopicMetadata): number[] {
  return [...leaders.keys()];
}

function readsUncommitted({ properties }: KafkaConnections): boolean {
  return enumProperty(properties, "isolation.level") === "read_uncommitted";
}

/**
 * Returns the offset of the first record at or after `at` for the given partitions, by default all.
 */
export function offsetsAtTime(
  link: KafkaConnections,
  topic: TopicMetadata,
  at: number,
  partitions: readonly number[] = partitionsOf(topic),
): Promise<Map<number, number>> {
  const query = { partitions, at, readsUncommitted: readsUncommitted(link) };
  return listOffsets(link.brokers, topic, query);
}

/**
 * Fetches records with the subscription's settings.
 * @param positions the offsets to fetch from, in partitions that have the same leader
 */
export function fetchAtOffsets(
  link: KafkaConnections,
  topic: TopicMetadata,
  positions: readonly { readonly partition: number; readonly offset: number }[],
  waitMs: number,
): Promise<FetchedPartition[]> {
  return fetchRecords(link.brokers, topic, {
    positions,
    waitMs,
    readsUncommitted: readsUncommitted(link),
    partitionBytes: numberProperty(link.properties, "max.partition.fetch.bytes"),
    batchBytesMax: numberProperty(link.properties, "stet.max.batch.bytes"),
  });
}

/** Yields the records of a partition from an offset up to its current end. */
export async function* scanPartition(
  link: KafkaConnections,
  topic: TopicMetadata,
  start: { readonly partition: number; readonly offset: number },
): AsyncGenerator<KafkaRecord> {
  const unpacking = new BatchUnpacker(link.brokers.world.scheduler);
  for (let { offset } = start, end = Number.POSITIVE_INFINITY; offset < end;) {
    const [fetched] = await fetchAtOffsets(link, topic, [{ ...start, offset }], 0);
    if (fetched === undefined || fetched.error !== undefined) {
      throw new Error(`The broker answers ${fetched?.error ?? "with no records"}`);
    }
    end = fetched.batches.isDone ? offset : Math.min(end, fetched.endOffset);
    for await (const { records, nextOffset } of unpacking.slices(fetched.batches)) {
      yield* records;
      offset = nextOffset;
    }
  }
}
