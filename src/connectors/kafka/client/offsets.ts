import { type Brokers, leaderOf, type Topic } from "./brokers.ts";
import { nameOf } from "./wire.ts";

export const EARLIEST = -2;
export const LATEST = -1;

interface OffsetQuestion {
  readonly partitions: readonly number[];
  /** `EARLIEST`, `LATEST`, or a time in milliseconds. */
  readonly at: number;
  readonly readsUncommitted?: boolean;
}

/** For each partition the offset of its first record from a time on, or else its end. */
export async function listOffsets(
  brokers: Brokers,
  topic: Topic,
  question: OffsetQuestion,
): Promise<Map<number, number>> {
  const { partitions, at, readsUncommitted } = question;
  // The end first: a record that arrives between the two questions must not be left out.
  const offsets =
    at < 0
      ? new Map<number, number>()
      : await listOffsets(brokers, topic, { ...question, at: LATEST });
  const byLeader = Map.groupBy(partitions, (partition) => nameOf(leaderOf(topic, partition)));
  const asked = [...byLeader.values()].map(async (led) => {
    const wanted = led.map((partitionIndex) => {
      return { partitionIndex, currentLeaderEpoch: -1, timestamp: BigInt(at) };
    });
    const leader = leaderOf(topic, led[0] ?? 0);
    const { topics } = await brokers.ask(leader, "ListOffsets", -1, readsUncommitted ? 0 : 1, [
      { name: topic.name, partitions: wanted },
    ]);
    for (const { partitionIndex, offset } of topics[0]?.partitions ?? []) {
      if (offset >= 0n) offsets.set(partitionIndex, Number(offset));
    }
  });
  await Promise.all(asked);
  return offsets;
}
