/** Seeks and measures the lag for a subscription that no node is reading. */

import type {
  SeekTarget,
  StreamStatus,
  SubscriptionPosition,
} from "#connectors/subscriptions/source";
import { ServerError } from "#core/errors/index";
import type { TopicMetadata } from "../client/brokers.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../client/offsets.ts";
import {
  hasPositionInTopic,
  partitionStreamName,
  startOffsetsOf,
  toTopicIdentity,
} from "./identity.ts";
import { findSubscriptionHistory, type LocatedPosition, locatePositionInTopic } from "./locate.ts";
import { findPartitionStarts } from "./positions.ts";
import { offsetsAtTime, partitionsOf, type SubscriptionClient } from "./subscription-client.ts";

/**
 * A special stream name in a seek request. It selects all Kafka partitions in which the
 * subscription's position is unknown.
 */
export const UNKNOWN_POSITION_STREAMS = "unknown";

export async function resolveSeekPosition(
  link: SubscriptionClient,
  topic: TopicMetadata,
  { to, stream }: SeekTarget,
): Promise<SubscriptionPosition> {
  const all = partitionsOf(topic);
  // To seek all Kafka partitions, ignore the progress stored in Stet's own partitions. The seek
  // then works even while those refuse the subscription's requests.
  if (stream === undefined) {
    const identity = toTopicIdentity(topic);
    const offsets = await resolveTarget(link, topic, to, all);
    return { identity, startOffsets: startOffsetsOf({ identity }, offsets), earlier: "void" };
  }
  const finding = await findPosition(link, topic);
  const { identity, earlier, unknown } = finding;
  const moved =
    stream === UNKNOWN_POSITION_STREAMS ? unknown : all.filter((each) => stream === `${each}`);
  if (moved.length === 0) {
    if (stream === UNKNOWN_POSITION_STREAMS)
      throw badSeek("Stet knows its place in every partition");
    throw badSeek(`The topic '${topic.name}' has the partitions 0 to ${all.length - 1}`);
  }
  if (unknown.some((partition) => !moved.includes(partition))) {
    throw badSeek(
      `Other partitions have no place either: seek the stream "${UNKNOWN_POSITION_STREAMS}" first`,
    );
  }
  const others = all.filter((partition) => !moved.includes(partition));
  const offsets = new Map([
    ...(await offsetsBy(finding, link, topic, others)),
    ...(await resolveTarget(link, topic, to, moved)),
  ]);
  return { identity, startOffsets: startOffsetsOf(finding, offsets), earlier };
}

export async function measureLag(
  link: SubscriptionClient,
  topic: TopicMetadata,
): Promise<readonly StreamStatus[]> {
  const all = partitionsOf(topic);
  // If the subscription last read a different topic, leave its position unknown. Searching for it
  // is too expensive for a status request.
  const isElsewhere =
    !hasPositionInTopic(link.subscription, topic) &&
    (await findSubscriptionHistory(link, topic)).former !== undefined;
  const finding = isElsewhere ? undefined : await findPosition(link, topic);
  const known = all.filter((partition) => !finding?.unknown.includes(partition));
  const offsets = finding && (await offsetsBy(finding, link, topic, known));
  const ends = await offsetsAtTime(link, topic, LATEST_TIMESTAMP);
  return all.map((partition) => {
    const offset = offsets?.get(partition);
    const lag = offset === undefined ? undefined : Math.max(0, (ends.get(partition) ?? 0) - offset);
    return { stream: `${partition}`, offset, lag };
  });
}

async function findPosition(
  link: SubscriptionClient,
  topic: TopicMetadata,
): Promise<LocatedPosition> {
  const { identity = {}, startOffsets } = link.subscription;
  if (!hasPositionInTopic({ identity }, topic))
    return locatePositionInTopic(link, topic, await findSubscriptionHistory(link, topic));
  return { identity, startOffsets, earlier: "kept", unknown: [], note: undefined };
}

/**
 * Returns the offset at which reading would start in each given Kafka partition, if the
 * subscription had this position.
 */
async function offsetsBy(
  position: SubscriptionPosition,
  link: SubscriptionClient,
  topic: TopicMetadata,
  partitions: readonly number[],
) {
  const { identity, startOffsets, earlier } = position;
  if (earlier !== "kept") {
    return new Map(
      partitions.map((each) => [each, startOffsets[partitionStreamName(position, each)] ?? 0]),
    );
  }
  const subscription = { ...link.subscription, identity, startOffsets };
  const positions = await findPartitionStarts({ ...link, subscription }, topic, partitions);
  return new Map([...positions].map(([partition, { offset }]) => [partition, offset]));
}

async function resolveTarget(
  link: SubscriptionClient,
  topic: TopicMetadata,
  to: SeekTarget["to"],
  partitions: readonly number[],
): Promise<Map<number, number>> {
  const at = (time: number) => offsetsAtTime(link, topic, time, partitions);
  if (to === "earliest" || to === "latest")
    return at(to === "earliest" ? EARLIEST_TIMESTAMP : LATEST_TIMESTAMP);
  if (to !== "group" && "timeMs" in to) return at(Math.max(0, Math.floor(to.timeMs)));
  const commits = to === "group" ? await link.group.committed(topic) : undefined;
  const [firsts, ends] = [await at(EARLIEST_TIMESTAMP), await at(LATEST_TIMESTAMP)];
  const offsets = partitions.map((partition) => {
    const [first = 0, end = 0] = [firsts.get(partition), ends.get(partition)];
    const given = to === "group" ? commits?.get(partition)?.offset : to.offset;
    if (given === undefined && first < end) {
      throw badSeek(`The group has no offset for partition ${partition}: choose another position`);
    }
    const offset = given ?? end;
    if (offset >= first && offset <= end) return [partition, offset] as const;
    throw badSeek(`Partition ${partition} takes offsets from ${first} to ${end}, not ${offset}`);
  });
  return new Map(offsets);
}

function badSeek(message: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", message);
}
