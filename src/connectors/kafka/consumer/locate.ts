/**
 * Finds a subscription's position in a topic for which it has none stored. It never guesses: an
 * operator has to choose any position that is uncertain.
 */
import { isDeepStrictEqual } from "node:util";
import type { SubscriptionPosition } from "#connectors/subscriptions/source";
import { formatAllows } from "#core/records/formats";
import { NO_TOPIC_ID, type TopicMetadata } from "../client/brokers.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../client/offsets.ts";
import {
  type CopiedPartitionOffsets,
  describeCopiedPartition,
  findOffsetInTopicCopy,
} from "./find-in-copy.ts";
import type { OffsetCommit } from "./group.ts";
import {
  partitionStreamName,
  startOffsetsOf,
  storedTopicIdentity,
  streamTopicIdOf,
  type TopicIdentity,
  topicIdOfCommit,
  topicIdOfStreamName,
  toTopicIdentity,
} from "./identity.ts";
import { findOffsetAtSubscribeTime, startsEarliest } from "./initial-position.ts";
import { findStreamProgress, partitionStartOf } from "./positions.ts";
import { offsetsAtTime, partitionsOf, type SubscriptionClient } from "./subscription-client.ts";

export interface LocatedPosition extends SubscriptionPosition {
  /**
   * The partitions whose position an operator has to choose. They are missing from `startOffsets`.
   */
  readonly unknown: readonly number[];
  /**
   * A message about what happened, or why a position is unknown. Undefined if there is nothing to
   * report.
   */
  readonly note: string | undefined;
}

/**
 * What a subscription has read so far: its consumer group's commits, its Kafka partitions and its
 * previous topic.
 */
export interface SubscriptionHistory {
  readonly commits: ReadonlyMap<number, OffsetCommit>;
  /**
   * The names (`partition@topicId`) of all Kafka partitions that were read or given a start offset,
   * in any topic.
   */
  readonly streams: readonly string[];
  /** The topic that was read last, if it differs from the current one. */
  readonly former: TopicIdentity | undefined;
}

export async function findSubscriptionHistory(
  link: SubscriptionClient,
  topic: TopicMetadata,
): Promise<SubscriptionHistory> {
  const { subscription, group, progress } = link;
  const commits = await group.committed(topic);
  const committed = [...commits].flatMap(([partition, { metadata }]) => {
    const id = topicIdOfCommit(subscription, metadata);
    return id === undefined ? [] : `${partition}@${id}`;
  });
  const read = (await progress.streams()) ?? committed;
  const streams = [...Object.keys(subscription.startOffsets), ...read];
  const ids = streams.map(topicIdOfStreamName);
  const identity = storedTopicIdentity(subscription);
  // The subscription has read this topic if a stream name (`partition@topicId`) has its id. The
  // stored identity is not enough, since older nodes (format 4) do not store one.
  const isRead = ids.includes(topic.id) && (topic.id !== NO_TOPIC_ID || !identity?.topic);
  const last = committed.map(topicIdOfStreamName).find((id) => ids.includes(id)) ?? ids.at(-1);
  const before = identity?.topic ? identity : last && { cluster: "", topic: last };
  return { commits, streams, former: isRead || !before ? undefined : before };
}

/**
 * Finds the subscription's position in a topic. There are three cases. If no other topic was read
 * before, `adopt` derives the start offsets. If the same topic has only gained an id through a
 * broker upgrade, the offsets stay valid. Otherwise the topic was recreated or is a copy, and
 * `move` compares it with the former one.
 */
export async function locatePositionInTopic(
  link: SubscriptionClient,
  topic: TopicMetadata,
  history: SubscriptionHistory,
): Promise<LocatedPosition> {
  const { former } = history;
  if (former === undefined) return adopt(link, topic, history);
  if (!hasGotId(former, topic) || !formatAllows(link.progress.format(), "kept-stream-names")) {
    return move(link, topic, { ...history, former });
  }
  const { startOffsets } = link.subscription;
  const identity = { ...toTopicIdentity(topic), streams: NO_TOPIC_ID };
  const note = "The topic has got an id, and is read on at the same offsets";
  return { identity, startOffsets, earlier: "kept", unknown: [], note };
}

function hasGotId(former: TopicIdentity, { clusterId }: TopicMetadata): boolean {
  return former.topic === NO_TOPIC_ID && former.cluster === clusterId;
}

/**
 * Finds a subscription's start offsets when it has not switched topics: this topic is its first, or
 * one that it has read before.
 */
async function adopt(
  link: SubscriptionClient,
  topic: TopicMetadata,
  { commits, streams }: SubscriptionHistory,
): Promise<LocatedPosition> {
  const identity = toTopicIdentity(topic);
  const subscription = { ...link.subscription, identity };
  const before = storedTopicIdentity(link.subscription);
  const kept = Object.entries(subscription.startOffsets).filter(
    ([stream]) => topicIdOfStreamName(stream) === topic.id,
  );
  // If the subscription already knew this Kafka cluster or has start offsets in this topic, the
  // topic's records are all newer than the subscription or its last seek, so none is skipped.
  const isAllNew = before?.cluster === topic.clusterId || kept.length > 0;
  const isFresh = streams.length === 0 && subscription.restoredIn === undefined;
  const firsts = await offsetsAtTime(link, topic, EARLIEST_TIMESTAMP);
  const standings = await findStreamProgress(link.progress, subscription, partitionsOf(topic));
  const starts = new Map<number, number>();
  const unknown: number[] = [];
  let note: string | undefined;
  for (const [partition, standing] of standings) {
    if (standing.resumeOffset !== undefined) continue;
    const commit = commits.get(partition);
    const known =
      partitionStartOf(subscription, partition, standing, commit) ?? (isFresh && commit);
    if (known) starts.set(partition, known.offset);
    if (known || isAllNew || startsEarliest(link)) continue;
    note = "The ends of partitions at the creation of the subscription were found by record times";
    const offset = await findOffsetAtSubscribeTime(link, topic, partition);
    // The position is unknown if the timestamps give no offset. It is also unknown if they would
    // skip records although the subscription has read before: this Kafka partition may have been
    // added since.
    if (offset === undefined || (streams.length > 0 && offset !== firsts.get(partition))) {
      unknown.push(partition);
    } else if (offset > 0) starts.set(partition, offset);
  }
  if (unknown.length > 0) {
    note = "The times of the records do not tell which of them came after the subscription";
  }
  const startOffsets = { ...Object.fromEntries(kept), ...startOffsetsOf(subscription, starts) };
  return { identity, startOffsets, earlier: "kept", unknown, note };
}

/**
 * Finds the position in a topic that was recreated, or that is a copy of the former one. Each
 * partition that was read is looked up with `findOffsetInTopicCopy`, and one match marks the topic
 * as a copy. A recreated topic in the same cluster is read from its start. Partitions whose
 * position stays uncertain are returned as unknown.
 */
async function move(
  link: SubscriptionClient,
  topic: TopicMetadata,
  { commits, streams, former }: SubscriptionHistory & { readonly former: TopicIdentity },
): Promise<LocatedPosition> {
  const identity = toTopicIdentity(topic);
  const before = { ...link.subscription, identity: former };
  const isReplaced = former.cluster === topic.clusterId && former.topic !== NO_TOPIC_ID;
  const ask = () => findStreamProgress(link.progress, before, partitionsOf(topic));
  const standings = await ask();
  const [firsts, ends] = [
    await offsetsAtTime(link, topic, EARLIEST_TIMESTAMP),
    await offsetsAtTime(link, topic, LATEST_TIMESTAMP),
  ];
  const all = [...standings].map(([partition, standing]): CopiedPartitionOffsets => {
    const { highestOffset = -1, resumeOffset } = standing;
    const start = resumeOffset ?? before.startOffsets[partitionStreamName(before, partition)] ?? 0;
    const { offset, metadata = "" } = commits.get(partition) ?? {};
    // Ignore Stet's own commit for the deleted topic. Kafka drops commits with their topic, but a
    // late commit may have arrived after the deletion.
    const isLate = isReplaced && topicIdOfCommit(before, metadata) !== undefined;
    return {
      partition,
      standing,
      formerOffset: Math.max(start, highestOffset + 1),
      first: firsts.get(partition) ?? 0,
      end: ends.get(partition) ?? 0,
      groupOffset: isLate ? undefined : offset,
    };
  });
  const starts = new Map<number, number>();
  for (const each of all.filter(({ formerOffset }) => formerOffset > 0)) {
    const isAtRest = each.formerOffset === each.standing.resumeOffset;
    const isKnown = isAtRest && hasGotId(former, topic);
    const offset = isKnown ? each.formerOffset : await findOffsetInTopicCopy(link, topic, each);
    if (offset !== undefined) starts.set(each.partition, offset);
  }
  const isCopy = starts.size > 0;
  if (isReplaced && !isCopy && all.every(({ groupOffset = 0 }) => groupOffset === 0)) {
    const note = "The topic was created again, and is read from its start";
    const startOffsets = startOffsetsOf({ identity }, firsts);
    return { identity, startOffsets, earlier: "superseded", unknown: [], note };
  }
  if (!isDeepStrictEqual(await ask(), standings)) throw new Error("The former topic is still read");
  const read = streams.filter((stream) => topicIdOfStreamName(stream) === streamTopicIdOf(before));
  const count = Math.max(0, ...read.map((stream) => Number.parseInt(stream, 10) + 1));
  for (const { partition, formerOffset, first, end, groupOffset } of all) {
    // In a copied topic, read an unread partition from its start only if the former topic had it
    // too. An additional partition may hold records from other partitions of the former topic.
    const isUnread = (isCopy && partition < count) || (count === 0 && startsEarliest(link));
    if (formerOffset === 0 && (isUnread || first === end || groupOffset === first)) {
      starts.set(partition, first);
    }
  }
  if (count > all.length) starts.clear();
  const unknown = all.filter(({ partition }) => !starts.has(partition));
  return {
    identity,
    startOffsets: startOffsetsOf({ identity }, starts),
    earlier: "void",
    unknown: unknown.map(({ partition }) => partition),
    note: noteOnMove(topic, unknown[0], count),
  };
}

function noteOnMove(
  { name, leaders }: TopicMetadata,
  unknown: CopiedPartitionOffsets | undefined,
  count: number,
) {
  if (unknown === undefined) return "The topic is a copy, and is read on behind the last call";
  const detail =
    count > leaders.length
      ? `It has ${leaders.length} partitions instead of ${count}`
      : `${describeCopiedPartition(unknown)}. If this is a copy that has yet to ` +
        `catch up, resume later`;
  return `The topic '${name}' is not the one that was read. ${detail}`;
}
