/** Which topic the offsets of a subscription belong to, and the names that follow from that. */
import type { Subscription } from "#connectors/subscriptions/source";
import { NO_ID, type Topic } from "../client/brokers.ts";

/** The `identity` of a subscription. */
export type Identity = {
  /** The id of the Kafka cluster; empty if that is unknown. */
  readonly cluster: string;
  /** The id of the topic; empty while it does not exist. */
  readonly topic: string;
  /** The id in the names of its streams, if the topic has got its own later. */
  readonly streams?: string;
};

type Identified = Pick<Subscription, "identity">;

export function identityOf({ identity }: Identified): Identity | undefined {
  return identity as Identity | undefined;
}

export function identify({ clusterId, id }: Topic): Identity {
  return { cluster: clusterId, topic: id };
}

/** Whether the subscription has its place in this very topic. */
export function isPlacedIn(subscription: Identified, { id, clusterId }: Topic): boolean {
  const { cluster, topic = "" } = identityOf(subscription) ?? {};
  // While brokers are upgraded, some tell the id of a topic and others do not.
  return topic !== "" && (id === NO_ID ? clusterId === cluster : id === topic);
}

/** The id in the names of the streams. */
export function streamIdOf(subscription: Identified): string {
  const { topic = "", streams = topic } = identityOf(subscription) ?? {};
  return streams;
}

/** Under which offsets are deduplicated: a topic that is created again starts at 0 again. */
export function streamOf(subscription: Identified, partition: number): string {
  return `${partition}@${streamIdOf(subscription)}`;
}

export function idOfStream(stream: string): string {
  return stream.slice(stream.indexOf("@") + 1);
}

export function startOffsetsOf(subscription: Identified, offsets: ReadonlyMap<number, number>) {
  const entries = [...offsets].sort(([a], [b]) => a - b);
  return Object.fromEntries(entries.map(([each, at]) => [streamOf(subscription, each), at]));
}

/** The metadata of our commits. */
export function markOf(subscription: Subscription): string {
  const { id, generation, restoredIn } = subscription;
  const cluster = restoredIn === undefined ? "" : `${restoredIn} `;
  return `stet ${id} ${generation} ${cluster}${streamIdOf(subscription)}`;
}

/** The id of the streams in any commit of this subscription; undefined for those of others. */
export function idOfMark({ id }: Subscription, metadata: string): string | undefined {
  return metadata.startsWith(`stet ${id} `) ? metadata.split(" ").at(-1) : undefined;
}
