/** A subscription's Kafka connections, and helpers that read offsets and records through them. */
import type { Progress, Subscription } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";
import type { Brokers, Topic } from "../client/brokers.ts";
import { type Fetched, fetchRecords } from "../client/fetch-records.ts";
import { listOffsets } from "../client/offsets.ts";
import { choiceOf, numberOf, type Properties } from "../properties.ts";
import type { Group } from "./group.ts";
import { Unpacking } from "./unpacking.ts";

/** The Kafka clients of a subscription. Only these are available while it is being created. */
export interface Connections {
  /** The cluster's properties, overridden by the subscription's options. */
  readonly properties: Properties;
  readonly brokers: Brokers;
  readonly group: Group;
}

export interface Link extends Connections {
  readonly subscription: Subscription;
  readonly progress: Progress;
}

export function partitionsOf({ leaders }: Topic): number[] {
  return [...leaders.keys()];
}

function readsUncommitted({ properties }: Connections): boolean {
  return choiceOf(properties, "isolation.level") === "read_uncommitted";
}

/**
 * Returns the offset of the first record at or after `at` for the given partitions, by default all.
 */
export function offsetsAt(
  link: Connections,
  topic: Topic,
  at: number,
  partitions: readonly number[] = partitionsOf(topic),
): Promise<Map<number, number>> {
  const question = { partitions, at, readsUncommitted: readsUncommitted(link) };
  return listOffsets(link.brokers, topic, question);
}

/** @param positions the offsets to fetch from, in partitions that have the same leader */
export function fetchAt(
  link: Connections,
  topic: Topic,
  positions: readonly { readonly partition: number; readonly offset: number }[],
  waitMs: number,
): Promise<Fetched[]> {
  return fetchRecords(link.brokers, topic, {
    ...{ positions, waitMs, readsUncommitted: readsUncommitted(link) },
    partitionBytes: numberOf(link.properties, "max.partition.fetch.bytes"),
    batchBytesMax: numberOf(link.properties, "stet.max.batch.bytes"),
  });
}

/** Yields the records of a partition from an offset up to its current end. */
export async function* scan(
  link: Connections,
  topic: Topic,
  start: { readonly partition: number; readonly offset: number },
): AsyncGenerator<KafkaRecord> {
  const unpacking = new Unpacking(link.brokers.world.scheduler);
  for (let { offset } = start, end = Number.POSITIVE_INFINITY; offset < end; ) {
    const [fetched] = await fetchAt(link, topic, [{ ...start, offset }], 0);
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
