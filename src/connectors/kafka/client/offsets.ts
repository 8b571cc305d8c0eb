import { type KafkaClient, leaderOf, type TopicMetadata } from "./brokers.ts";
import { formatBrokerAddress } from "./wire.ts";

export const EARLIEST_TIMESTAMP = -2;
export const LATEST_TIMESTAMP = -1;

interface OffsetQuery {
  readonly partitions: readonly number[];
  /** `EARLIEST_TIMESTAMP`, `LATEST_TIMESTAMP`, or a time in milliseconds. */
  readonly at: number;
  readonly readsUncommitted?: boolean;
}

/**
 * Returns, for each partition, the offset of the first record at or after `at`, or the end offset
 * if there is no such record.
 */
export async function listOffsets(
  brokers: KafkaClient,
  topic: TopicMetadata,
  query: OffsetQuery,
): Promise<Map<number, number>> {
  const { partitions, at, readsUncommitted } = query;
  // A lookup by time falls back to the end offsets. Query those first, so that a record that
  // arrives between the two requests is not skipped.
  const offsets =
    at < 0
      ? new Map<number, number>()
      : await listOffsets(brokers, topic, { ...query, at: LATEST_TIMESTAMP });
  const byLeader = Map.groupBy(partitions, (partition) =>
    formatBrokerAddress(leaderOf(topic, partition)),
  );
  const requests = [...byLeader.values()].map(async (led) => {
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
  await Promise.all(requests);
  return offsets;
}
