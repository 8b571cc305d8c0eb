/**
 * Identifies the topic that a subscription's offsets belong to, and derives stream names and commit
 * metadata from that.
 */
import type { Subscription } from "#connectors/subscriptions/source";
import { NO_TOPIC_ID, type TopicMetadata } from "../client/brokers.ts";

/**
 * Identifies the Kafka cluster and topic that a subscription's offsets belong to. It is stored as
 * the subscription's `identity`.
 */
export type TopicIdentity = {
  /** The id of the Kafka cluster, or empty if it is unknown. */
  readonly cluster: string;
  /** The id of the topic, or empty while the topic does not exist. */
  readonly topic: string;
  /**
   * The placeholder topic id that stays in the subscription's stream names (`partition@id`). Set
   * only if the topic got its real id, in a broker upgrade, after it was first read.
   */
  readonly streams?: string;
};

type Identified = Pick<Subscription, "identity">;

export function storedTopicIdentity({ identity }: Identified): TopicIdentity | undefined {
  return identity as TopicIdentity | undefined;
}

export function toTopicIdentity({ clusterId, id }: TopicMetadata): TopicIdentity {
  return { cluster: clusterId, topic: id };
}

/** Returns whether the subscription's stored position belongs to exactly this topic. */
export function hasPositionInTopic(
  subscription: Identified,
  { id, clusterId }: TopicMetadata,
): boolean {
  const { cluster, topic = "" } = storedTopicIdentity(subscription) ?? {};
  // While brokers are being upgraded, some report a topic's id and others do not.
  return topic !== "" && (id === NO_TOPIC_ID ? clusterId === cluster : id === topic);
}

/**
 * Returns the topic id that the subscription uses in its stream names, which have the form
 * `partition@id`.
 */
export function streamTopicIdOf(subscription: Identified): string {
  const { topic = "", streams = topic } = storedTopicIdentity(subscription) ?? {};
  return streams;
}

/**
 * Returns the stream name under which a partition's offsets are deduplicated. It contains the topic
 * id, because a recreated topic starts at offset 0 again.
 */
export function partitionStreamName(subscription: Identified, partition: number): string {
  return `${partition}@${streamTopicIdOf(subscription)}`;
}

export function topicIdOfStreamName(stream: string): string {
  return stream.slice(stream.indexOf("@") + 1);
}

export function startOffsetsOf(subscription: Identified, offsets: ReadonlyMap<number, number>) {
  const entries = [...offsets].sort(([a], [b]) => a - b);
  return Object.fromEntries(
    entries.map(([each, at]) => [partitionStreamName(subscription, each), at]),
  );
}

/** Returns the metadata that Stet attaches to its offset commits. */
export function commitMetadataOf(subscription: Subscription): string {
  const { id, generation, restoredIn } = subscription;
  const cluster = restoredIn === undefined ? "" : `${restoredIn} `;
  return `stet ${id} ${generation} ${cluster}${streamTopicIdOf(subscription)}`;
}

/**
 * Returns the topic id that Stet wrote into an offset commit's metadata, or undefined if this
 * subscription did not make the commit.
 */
export function topicIdOfCommit({ id }: Subscription, metadata: string): string | undefined {
  return metadata.startsWith(`stet ${id} `) ? metadata.split(" ").at(-1) : undefined;
}
