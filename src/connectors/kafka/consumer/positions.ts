/** Where a subscription reads on in each partition of the topic that it is placed in. */
import type { Progress, Standing, Subscription } from "#connectors/subscriptions/source";
import type { Topic } from "../client/brokers.ts";
import { EARLIEST } from "../client/offsets.ts";
import type { Commit } from "./group.ts";
import { idOfMark, markOf, streamIdOf, streamOf } from "./identity.ts";
import { finalLandmark, type Landmark, latestLandmark } from "./landmark.ts";
import { type Link, offsetsAt, partitionsOf } from "./link.ts";

/** Each question costs a record in the log of every partition of Stet. */
const QUESTIONS_AT_ONCE = 32;

export interface Position {
  readonly offset: number;
  /** A record that was read, and has to be the same still. */
  readonly landmark?: Landmark | undefined;
  /** No other record lies between the landmark and the offset. */
  readonly isAtLandmark?: boolean;
  /** Where Stet stood, if another program has moved the group's offset ahead of that. */
  readonly movedFrom?: number | undefined;
}

/** By partition. */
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

/** Too early an offset is harmless within a stream, since the log drops what it has. */
export async function findPositions(
  link: Link,
  topic: Topic,
  partitions: readonly number[] = partitionsOf(topic),
): Promise<Map<number, Position>> {
  const { subscription, group, progress } = link;
  // First: a reader that still runs commits only what the partitions have by then.
  const commits = await group.committed(topic);
  const positions = new Map<number, Position>();
  for (const [partition, standing] of await findStandings(progress, subscription, partitions)) {
    const position = positionOf(subscription, partition, standing, commits.get(partition));
    if (position !== undefined) positions.set(partition, position);
  }
  // These start at 0, or were added since the subscription was placed.
  const others = partitions.filter((partition) => !positions.has(partition));
  for (const [partition, offset] of await offsetsAt(link, topic, EARLIEST, others)) {
    positions.set(partition, { offset });
  }
  return positions;
}

/** Undefined if neither the partitions, nor the group, nor the subscription know of one. */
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
  // Even our own commit is too late if the partitions have lost calls, as on an old copy of a disk.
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
 * Whether another program's commit counts. It does in the group and the topic with which the
 * subscription began, so that consumers can hand a group over, but not after a seek or a restore.
 */
function follows(subscription: Subscription, commit: Commit | undefined): boolean {
  if (subscription.generation > 1 || subscription.restoredIn !== undefined) return false;
  const streamId = streamIdOf(subscription);
  return (idOfMark(subscription, commit?.metadata ?? "") ?? streamId) === streamId;
}
