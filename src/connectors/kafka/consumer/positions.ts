/** Determines where a subscription continues in each partition of its current topic. */
import type {
  ProgressQueries,
  StreamProgress,
  Subscription,
} from "#connectors/subscriptions/source";
import type { TopicMetadata } from "../client/brokers.ts";
import { EARLIEST_TIMESTAMP } from "../client/offsets.ts";
import {
  lastProcessedFingerprint,
  latestFingerprint,
  type RecordFingerprint,
} from "./fingerprint.ts";
import type { OffsetCommit } from "./group.ts";
import {
  commitMetadataOf,
  partitionStreamName,
  streamTopicIdOf,
  topicIdOfCommit,
} from "./identity.ts";
import { offsetsAtTime, partitionsOf, type SubscriptionClient } from "./subscription-client.ts";

/** Limits concurrent queries, because each one adds a record to the log of every Stet partition. */
const CONCURRENT_QUERIES_MAX = 32;

export interface PartitionStart {
  readonly offset: number;
  /**
   * The fingerprint of a record that was read. The topic must still have the same record at that
   * offset.
   */
  readonly fingerprint?: RecordFingerprint | undefined;
  /** True if the record that `fingerprint` identifies is the last record before `offset`. */
  readonly isAtFingerprint?: boolean;
  /**
   * The offset that Stet had reached. Set only if another program has moved the consumer group's
   * offset ahead of it.
   */
  readonly movedFrom?: number | undefined;
}

/** Queries Stet's partitions for the progress of each of these Kafka partitions. */
export async function findStreamProgress(
  progress: ProgressQueries,
  subscription: Pick<Subscription, "identity">,
  partitions: readonly number[],
): Promise<Map<number, StreamProgress>> {
  const standings = new Map<number, StreamProgress>();
  for (let at = 0; at < partitions.length; at += CONCURRENT_QUERIES_MAX) {
    const queries = partitions.slice(at, at + CONCURRENT_QUERIES_MAX).map(async (partition) => {
      return [
        partition,
        await progress.standing(partitionStreamName(subscription, partition)),
      ] as const;
    });
    for (const [partition, standing] of await Promise.all(queries))
      standings.set(partition, standing);
  }
  return standings;
}

/**
 * Returns the offset at which to continue in each Kafka partition. An offset that is too early is
 * harmless, since Stet's partitions drop duplicates.
 */
export async function findPartitionStarts(
  link: SubscriptionClient,
  topic: TopicMetadata,
  partitions: readonly number[] = partitionsOf(topic),
): Promise<Map<number, PartitionStart>> {
  const { subscription, group, progress } = link;
  // Read the consumer group's commits first, and Stet's stored progress second. In the other order,
  // a reader that is still running could make the commits look ahead of Stet.
  const commits = await group.committed(topic);
  const positions = new Map<number, PartitionStart>();
  for (const [partition, standing] of await findStreamProgress(
    progress,
    subscription,
    partitions,
  )) {
    const position = partitionStartOf(subscription, partition, standing, commits.get(partition));
    if (position !== undefined) positions.set(partition, position);
  }
  // Kafka partitions without a known position start at their earliest offset. Their start offset
  // was 0, or they were added after the subscription's position was stored.
  const others = partitions.filter((partition) => !positions.has(partition));
  for (const [partition, offset] of await offsetsAtTime(link, topic, EARLIEST_TIMESTAMP, others)) {
    positions.set(partition, { offset });
  }
  return positions;
}

/**
 * Returns where to continue in one Kafka partition, or undefined if neither Stet's partitions, the
 * group nor the subscription has an offset for it.
 */
export function partitionStartOf(
  subscription: Subscription,
  partition: number,
  standing: StreamProgress,
  commit: OffsetCommit | undefined,
): PartitionStart | undefined {
  const { resumeOffset, highestOffset = -1 } = standing;
  const own = commit?.metadata === commitMetadataOf(subscription) ? commit.offset : undefined;
  const others = own === undefined && follows(subscription, commit) ? commit?.offset : undefined;
  if (resumeOffset === undefined) {
    const offset =
      own ?? others ?? subscription.startOffsets[partitionStreamName(subscription, partition)];
    return offset === undefined ? undefined : { offset };
  }
  // Ignore Stet's own Kafka commit if it is beyond the calls that Stet has stored. Stet has then
  // lost calls, for example by running from an old copy of a disk.
  const reached = Math.max(resumeOffset, own !== undefined && own <= highestOffset + 1 ? own : 0);
  const offset = Math.max(reached, others ?? 0);
  return {
    offset,
    fingerprint: latestFingerprint(standing),
    isAtFingerprint: offset === resumeOffset && lastProcessedFingerprint(standing) !== undefined,
    movedFrom: offset > reached ? reached : undefined,
  };
}

/**
 * Returns whether to honor an offset that another program committed. It is honored only in the
 * consumer group and topic with which the subscription began, so that Stet can take over from other
 * consumers, and never after a seek or a restore.
 */
function follows(subscription: Subscription, commit: OffsetCommit | undefined): boolean {
  if (subscription.generation > 1 || subscription.restoredIn !== undefined) return false;
  const streamId = streamTopicIdOf(subscription);
  return (topicIdOfCommit(subscription, commit?.metadata ?? "") ?? streamId) === streamId;
}
