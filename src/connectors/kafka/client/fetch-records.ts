/** Fetches records, which stay compressed until they are read. */
import { BatchReader } from "./batch-reader.ts";
import { type KafkaClient, kafkaErrorName, leaderOf, type TopicMetadata } from "./brokers.ts";
import { FETCH_FEATURE_VERSIONS } from "./fetch-response.ts";

/**
 * Maximum compressed size of one response. A broker always sends at least one batch, even a larger
 * one.
 */
const ANSWER_BYTES_MAX = 2 * 1024 * 1024;

export interface FetchedPartition {
  readonly partition: number;
  /** The name of the broker's error, such as `NOT_LEADER_OR_FOLLOWER`. */
  readonly error: string | undefined;
  readonly batches: BatchReader;
  /** The size of the batches as they were received. */
  readonly bytes: number;
  /**
   * The end of the readable records: the last stable offset, or the high watermark for uncommitted
   * reads.
   */
  readonly endOffset: number;
}

interface FetchRequest {
  /**
   * The offsets to fetch from. All partitions must have the same leader, which serves them in this
   * order.
   */
  readonly positions: readonly { readonly partition: number; readonly offset: number }[];
  /** Maximum time that the broker may wait for a record. */
  readonly waitMs: number;
  /** Maximum size of one decompressed batch. */
  readonly batchBytesMax: number;
  readonly partitionBytes?: number;
  readonly readsUncommitted?: boolean;
}

export async function fetchRecords(
  brokers: KafkaClient,
  topic: TopicMetadata,
  request: FetchRequest,
): Promise<FetchedPartition[]> {
  const { positions, waitMs, partitionBytes = ANSWER_BYTES_MAX, readsUncommitted } = request;
  const leader = leaderOf(topic, positions[0]?.partition ?? 0);
  const hasIds = (await brokers.versionOf(leader, "Fetch")) >= FETCH_FEATURE_VERSIONS.ids;
  const partitions = positions.map(({ partition, offset }) => ({
    partition,
    fetchOffset: BigInt(offset),
    partitionMaxBytes: partitionBytes,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
  }));
  const wanted = [{ topicId: hasIds ? topic.id : topic.name, partitions }];
  const limits = [waitMs, 1, ANSWER_BYTES_MAX, readsUncommitted ? 0 : 1] as const;
  const answer = await brokers.ask(leader, "Fetch", ...limits, 0, -1, wanted, [], "");
  if (answer.errorCode !== 0)
    throw new Error(`The broker answers ${kafkaErrorName(answer.errorCode)}`);
  const offsets = new Map(positions.map(({ partition, offset }) => [partition, offset]));
  return answer.parts.map((part) => ({
    partition: part.partition,
    error: kafkaErrorName(part.errorCode),
    batches: new BatchReader(part, offsets.get(part.partition) ?? 0, request.batchBytesMax),
    bytes: part.batches.length,
    endOffset: readsUncommitted ? part.highWatermark : part.lastStableOffset,
  }));
}
