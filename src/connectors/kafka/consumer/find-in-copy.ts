/** Finds a subscription's position in a topic that may be a copy of the topic that it has read. */
import type { StreamProgress } from "#connectors/subscriptions/source";
import { UnreadableBatchError } from "../client/batch-reader.ts";
import type { TopicMetadata } from "../client/brokers.ts";
import {
  fingerprintOf,
  lastProcessedFingerprint,
  matchesFingerprint,
  type RecordFingerprint,
} from "./fingerprint.ts";
import { offsetsAtTime, type SubscriptionClient, scanPartition } from "./subscription-client.ts";

/**
 * Limits on the search for a known record in one partition of a copied topic. The search starts at
 * that record's timestamp.
 */
const SEARCH = { recordsMax: 200_000, bytesMax: 128 * 1024 * 1024 };
/**
 * Number of newer records to check for a second match after the first, because timestamps do not
 * always increase.
 */
const NEWER_RECORDS = 100;

/** The state of one Kafka partition in the former topic and in the current one. */
export interface CopiedPartitionOffsets {
  readonly partition: number;
  readonly standing: StreamProgress;
  /** The offset at which the subscription would continue in the former topic. */
  readonly formerOffset: number;
  /** The first offset in the current topic. `end` and `groupOffset` also refer to that topic. */
  readonly first: number;
  readonly end: number;
  readonly groupOffset: number | undefined;
}

/**
 * Returns the offset at which a partition continues without duplicates or gaps, or undefined if
 * that is unknown. It searches the copy for the last record that was read. Failing that, it accepts
 * the group's offset only if the copy has kept the former offsets.
 */
export async function findOffsetInTopicCopy(
  link: SubscriptionClient,
  topic: TopicMetadata,
  compared: CopiedPartitionOffsets,
): Promise<number | undefined> {
  const { partition, standing, formerOffset, groupOffset, first, end } = compared;
  const fingerprint = lastProcessedFingerprint(standing);
  try {
    const found = fingerprint && (await search(link, topic, partition, fingerprint));
    if (found !== undefined) return found + 1;
    // Trust the consumer group's offset only if it equals the offset that Stet had reached.
    // Mirroring tools often translate offsets to a position that is too early.
    if (groupOffset !== formerOffset || groupOffset < first || groupOffset > end) return undefined;
    if (fingerprint === undefined || fingerprint.offset < first) return groupOffset;
    // Compare only the checksum, since the copy may have given its records new timestamps.
    for await (const record of scanPartition(link, topic, {
      partition,
      offset: fingerprint.offset,
    })) {
      const isSame = record.offset === fingerprint.offset;
      return isSame && fingerprintOf(record).checksum === fingerprint.checksum
        ? groupOffset
        : undefined;
    }
    return undefined;
  } catch (error) {
    if (error instanceof UnreadableBatchError) return undefined;
    throw error;
  }
}

/**
 * Returns the offset of the record whose timestamp, key and value match a fingerprint, or undefined
 * unless there is exactly one.
 */
async function search(
  link: SubscriptionClient,
  topic: TopicMetadata,
  partition: number,
  fingerprint: RecordFingerprint,
) {
  const times = await offsetsAtTime(link, topic, Math.max(0, fingerprint.timestampMs), [partition]);
  let found: number | undefined;
  let [records, bytes, newer] = [0, 0, 0];
  for await (const record of scanPartition(link, topic, {
    partition,
    offset: times.get(partition) ?? 0,
  })) {
    if (matchesFingerprint(fingerprint, record)) {
      if (found !== undefined) return undefined;
      found = record.offset;
    }
    if (found !== undefined && record.timestampMs > fingerprint.timestampMs) newer += 1;
    if (newer === NEWER_RECORDS) break;
    bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0);
    if (++records > SEARCH.recordsMax || bytes > SEARCH.bytesMax) return undefined;
  }
  return found;
}

/** Describes a partition for the operator who has to choose its position. */
export function describeCopiedPartition({
  partition,
  standing,
  formerOffset,
  ...copy
}: CopiedPartitionOffsets): string {
  const time = new Date(lastProcessedFingerprint(standing)?.timestampMs ?? Number.NaN).toJSON();
  return (
    `Partition ${partition} was read up to offset ${formerOffset}` +
    `${time === null ? "" : `, last a record of ${time}`}. Here it ends at ${copy.end}, and the ` +
    `group has ${copy.groupOffset === undefined ? "no offset" : `the offset ${copy.groupOffset}`}`
  );
}
