/** Where a subscription reads on in each partition. */
import type { Progress, Subscription } from "#subscriptions/source";
import type { Brokers, Topic } from "../client/brokers.ts";
import { EARLIEST, listOffsets } from "../client/offsets.ts";
import { choiceOf, type Properties } from "../properties.ts";
import type { Group } from "./group.ts";

/** A subscription with its connections. */
export interface Link {
  readonly subscription: Subscription;
  /** Those of the cluster, and over them the options of the subscription. */
  readonly properties: Properties;
  readonly brokers: Brokers;
  readonly group: Group;
  /** Asked only for subscriptions that were restored. */
  readonly progress: Progress;
}

/** Under which offsets are deduplicated: a topic that is created again starts at 0 again. */
export function streamOf(topic: Topic, partition: number): string {
  return `${partition}@${topic.id}`;
}

/** The metadata of our commits. */
export function markOf({ id, generation, restoredIn }: Subscription, topic: Topic): string {
  const cluster = restoredIn === undefined ? "" : `${restoredIn} `;
  return `stet ${id} ${generation} ${cluster}${topic.id}`;
}

export function readsUncommitted({ properties }: Link): boolean {
  return choiceOf(properties, "isolation.level") === "read_uncommitted";
}

/** For each partition, or for some, the offset of the first record from `at` on. */
export function offsetsAt(
  link: Link,
  topic: Topic,
  at: number,
  partitions: readonly number[] = [...topic.leaders.keys()],
): Promise<Map<number, number>> {
  const question = { partitions, at, readsUncommitted: readsUncommitted(link) };
  return listOffsets(link.brokers, topic, question);
}

/**
 * Where to read on. Too early an offset is harmless, since the log drops what it has.
 *
 * A restored cluster trusts only its own commits: any other may be ahead of what it has.
 *
 * @param isNew whether a partition has appeared since the consumer started
 */
export async function findPositions(
  link: Link,
  topic: Topic,
  partitions: readonly number[] = [...topic.leaders.keys()],
  isNew: (partition: number) => boolean = () => false,
): Promise<Map<number, number>> {
  const { subscription, properties, group } = link;
  const commits = await group.committed(topic);
  const reset = choiceOf(properties, "auto.offset.reset");
  const startsEarliest = ["earliest", "smallest", "beginning"].includes(reset);
  const positions = new Map<number, number>();
  const fromStart: number[] = [];
  const fromCreation: number[] = [];
  for (const partition of partitions) {
    const stream = streamOf(topic, partition);
    const sought = subscription.startOffsets[stream];
    const { offset, metadata = "" } = commits.get(partition) ?? {};
    const isOwn = metadata === markOf(subscription, topic);
    const isTrusted = isOwn || subscription.restoredIn === undefined;
    const resumed = isTrusted ? undefined : await link.progress.resumeOffset(stream);
    const isOfEarlierTopic = metadata.startsWith("stet ") && !metadata.endsWith(topic.id);
    const committed = isTrusted && !isOfEarlierTopic ? offset : undefined;
    const known = resumed ?? (isOwn ? undefined : sought) ?? committed;
    if (known !== undefined) positions.set(partition, known);
    else if (startsEarliest || isOfEarlierTopic || isNew(partition)) fromStart.push(partition);
    // Not the present end: records may have arrived before the first node got here.
    else fromCreation.push(partition);
  }
  return new Map([
    ...positions,
    ...(await offsetsAt(link, topic, EARLIEST, fromStart)),
    ...(await offsetsAt(link, topic, subscription.createdAtMs, fromCreation)),
  ]);
}
