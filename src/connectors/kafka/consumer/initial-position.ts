/** Determines where a subscription starts in partitions that it has never read. */

import { sleep } from "#async/sleep";
import type { SubscriptionPosition } from "#connectors/subscriptions/source";
import { UnreadableBatchError } from "../client/batch-reader.ts";
import { type TopicMetadata, UnknownTopicError } from "../client/brokers.ts";
import { LATEST_TIMESTAMP } from "../client/offsets.ts";
import { enumProperty } from "../properties.ts";
import { startOffsetsOf, toTopicIdentity } from "./identity.ts";
import {
  type KafkaConnections,
  offsetsAtTime,
  type SubscriptionClient,
  scanPartition,
} from "./subscription-client.ts";

/** The tolerated skew between the producers' clocks and this node's. */
const SKEW_MS = 2_000;
const CHECKED_RECORDS_MAX = 10_000;
/**
 * Retries are needed because a new topic, or a cluster's first group, takes a moment to become
 * available.
 */
const RETRY_DELAYS_MS = [100, 200, 400];

export function startsEarliest({ properties }: Pick<KafkaConnections, "properties">): boolean {
  return ["earliest", "smallest", "beginning"].includes(
    enumProperty(properties, "auto.offset.reset"),
  );
}

/**
 * Returns the position for a topic that does not exist yet: all its future records count as new.
 */
export function positionForMissingTopic({ clusterId }: UnknownTopicError): SubscriptionPosition {
  return { identity: { cluster: clusterId, topic: "" }, startOffsets: {}, earlier: "kept" };
}

/**
 * Returns a position at the group's committed offsets, or else at the current end of each
 * partition.
 */
export async function positionAtCommitsOrEnd(
  link: KafkaConnections,
  name: string,
): Promise<SubscriptionPosition> {
  try {
    const topic = await link.brokers.describe(name);
    const offsets = await retried(link, async () => {
      return offsetsAtTime(link, await link.brokers.describe(name), LATEST_TIMESTAMP);
    });
    // Where the group has committed an offset, store it in place of the end offset. Readers on
    // older nodes (format 4) would prefer a stored end offset to the group's commit.
    const commits = await retried(link, () => link.group.committed(topic)).catch(() => []);
    for (const [partition, { offset }] of commits) offsets.set(partition, offset);
    const identity = toTopicIdentity(topic);
    const starts = new Map([...offsets].filter(([, offset]) => offset > 0));
    return { identity, startOffsets: startOffsetsOf({ identity }, starts), earlier: "kept" };
  } catch (error) {
    if (error instanceof UnknownTopicError) return positionForMissingTopic(error);
    throw error;
  }
}

async function retried<Result>({ brokers }: KafkaConnections, ask: () => Promise<Result>) {
  for (const delayMs of RETRY_DELAYS_MS) {
    try {
      return await ask();
    } catch {
      await sleep(brokers.world.scheduler, delayMs);
    }
  }
  return ask();
}

/**
 * Finds where a partition ended when the subscription was created, in case the brokers were
 * unreachable then. This relies on record timestamps, and returns undefined if they are
 * inconsistent.
 */
export async function findOffsetAtSubscribeTime(
  link: SubscriptionClient,
  topic: TopicMetadata,
  partition: number,
) {
  const { createdAtMs } = link.subscription;
  const offset = (await offsetsAtTime(link, topic, createdAtMs, [partition])).get(partition) ?? 0;
  let checked = 0;
  try {
    for await (const { timestampMs } of scanPartition(link, topic, { partition, offset })) {
      const isFuture = timestampMs > link.brokers.world.clock.nowMs() + SKEW_MS;
      if (isFuture || timestampMs < createdAtMs - SKEW_MS) return undefined;
      if (++checked === CHECKED_RECORDS_MAX) break;
    }
  } catch (error) {
    // Ignore an unreadable batch here. `TopicReader` reports it when it gets there.
    if (!(error instanceof UnreadableBatchError)) throw error;
  }
  return offset;
}
