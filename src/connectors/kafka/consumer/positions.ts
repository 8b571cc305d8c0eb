/** Determines where a subscription continues in each partition of its current topic. */
import type { Progress, Standing, Subscription } from "#connectors/subscriptions/source";
import type { Topic } from "../client/brokers.ts";
import { EARLIEST } from "../client/offsets.ts";
import type { Commit } from "./group.ts";
import { idOfMark, markOf, streamIdOf, streamOf } from "./identity.ts";
import { finalLandmark, type Landmark, latestLandmark } from "./landmark.ts";
import { type Link, offsetsAt, partitionsOf } from "./link.ts";

/** Limits concurrent queries, because each one adds a record to the log of every Stet partition. */
const QUESTIONS_AT_ONCE = 32;

export interface Position {
  readonly offset: number;
  /**
   * The fingerprint of a record that was read. The topic must still have the same record at that
   * offset.
   */
  readonly landmark?: Landmark | undefined;
  /** True if there is no other record between the fingerprinted record and `offset`. */
  readonly isAtLandmark?: boolean;
  /** Stet's own offset, if another program has moved the group's offset ahead of it. */
  readonly movedFrom?: number | undefined;
}

/** Queries Stet's partitions for the progress of each of these Kafka partitions. */
export async function findStandings(
  progress: Progress,
  subscription: Pick<Subscription, "identity">,
  partitions: readonly number[],
): Promise<Map<number, Standing>> {
  const standings = new Map<number, Standing>();
  for (let at = 0; at < partitions.length; at += QUESTIONS_AT_ONCE) {
    const asked = partitions.slice(at, at + QUESTIONS_AT_ONCE).map(async (partition) => {
      return [partition, await progress.standing(streamOf(subscription, partition))] as const;
    });
    for (const [partition, standing] of await Promise.all(asked))
      standings.set(partition, standing);
  }
  return standings;
}

/**
 * Returns the offset at which to continue in each Kafka partition. An offset that is too early is
 * harmless, since Stet's partitions drop duplicates.
 */
export async function findPositions(
  link: Link,
  topic: Topic,
  partitions: readonly number[] = partitionsOf(topic),
): Promise<Map<number, Position>> {
  const { subscription, group, progress } = link;
  // Read the commits first: a reader that is still running commits only what Stet's partitions
  // already have.
  const commits = await group.committed(topic);
  const positions = new Map<number, Position>();
  for (const [partition, standing] of await findStandings(progress, subscription, partitions)) {
    const position = positionOf(subscription, partition, standing, commits.get(partition));
    if (position !== undefined) positions.set(partition, position);
  }
  // These partitions start at 0, or were added after the subscription's position was stored.
  const others = partitions.filter((partition) => !positions.has(partition));
  for (const [partition, offset] of await offsetsAt(link, topic, EARLIEST, others)) {
    positions.set(partition, { offset });
  }
  return positions;
}

/**
 * Returns where to continue in one Kafka partition, or undefined if neither Stet's partitions, the
 * group nor the subscription has an offset for it.
 */
export function positionOf(
  subscription: Subscription,
  partition: number,
  standing: Standing,
  commit: Commit | undefined,
): Position | undefined {
  const { resumeOffset, highestOffset = -1 } = standing;
  const own = commit?.metadata === markOf(subscription) ? commit.offset : undefined;
  const others = own === undefined && follows(subscription, commit) ? commit?.offset : undefined;
  if (resumeOffset === undefined) {
    const offset = own ?? others ?? subscription.startOffsets[streamOf(subscription, partition)];
    return offset === undefined ? undefined : { offset };
  }
  // Even Stet's own commit is too far ahead if its partitions have lost calls, such as on an old
  // copy of a disk.
  const reached = Math.max(resumeOffset, own !== undefined && own <= highestOffset + 1 ? own : 0);
  const offset = Math.max(reached, others ?? 0);
  return {
    offset,
    landmark: latestLandmark(standing),
    isAtLandmark: offset === resumeOffset && finalLandmark(standing) !== undefined,
    movedFrom: offset > reached ? reached : undefined,
  };
}

/**
 * Returns whether another program's commit counts. It counts in the group and topic with which the
 * subscription began, so that Stet can take over a group from other consumers. It does not count
 * after a seek or a restore.
 */
function follows(subscription: Subscription, commit: Commit | undefined): boolean {
  if (subscription.generation > 1 || subscription.restoredIn !== undefined) return false;
  const streamId = streamIdOf(subscription);
  return (idOfMark(subscription, commit?.metadata ?? "") ?? streamId) === streamId;
}
