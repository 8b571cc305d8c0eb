/** Reads records, without those of aborted transactions. */
import { type fetchV17, IS_CONTROL, IS_TRANSACTIONAL } from "@platformatic/kafka";
import { type Brokers, errorName, leaderOf, type Topic } from "./brokers.ts";

/** Of one answer, as it is stored; a broker always sends at least one batch. */
const ANSWER_BYTES_MAX = 2 * 1024 * 1024;
const FIRST_VERSION_WITH_IDS = 13;
const HAS_APPEND_TIME = 1 << 3;

export interface KafkaRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: Buffer | null, value: Buffer | null])[];
}

export interface Fetched {
  readonly partition: number;
  /** Such as `NOT_LEADER_OR_FOLLOWER`. */
  readonly error: string | undefined;
  readonly records: readonly KafkaRecord[];
  /** Behind the records, and behind what was left out. */
  readonly nextOffset: number;
  /** Of what can be read at present. */
  readonly endOffset: number;
}

interface FetchQuestion {
  /** Of partitions with the same leader; the first ones are served first. */
  readonly positions: readonly { readonly partition: number; readonly offset: number }[];
  /** How long the broker may wait for a record. */
  readonly waitMs: number;
  readonly partitionBytes?: number;
  readonly readsUncommitted?: boolean;
}

export async function fetchRecords(
  brokers: Brokers,
  topic: Topic,
  { positions, waitMs, partitionBytes = ANSWER_BYTES_MAX, readsUncommitted }: FetchQuestion,
): Promise<Fetched[]> {
  const leader = leaderOf(topic, positions[0]?.partition ?? 0);
  const hasIds = (await brokers.versionOf(leader, "Fetch")) >= FIRST_VERSION_WITH_IDS;
  const partitions = positions.map(({ partition, offset }) => ({
    partition,
    fetchOffset: BigInt(offset),
    partitionMaxBytes: partitionBytes,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
  }));
  const wanted = [{ topicId: hasIds ? topic.id : topic.name, partitions }];
  const limits = [waitMs, 1, ANSWER_BYTES_MAX, readsUncommitted ? 0 : 1] as const;
  const answer = await brokers.askLeniently(leader, "Fetch", ...limits, 0, -1, wanted, [], "");
  if (answer.errorCode !== 0) throw new Error(`The broker answers ${errorName(answer.errorCode)}`);
  const offsets = new Map(positions.map(({ partition, offset }) => [partition, offset]));
  return (answer.responses[0]?.partitions ?? []).map((part) => ({
    partition: part.partitionIndex,
    error: errorName(part.errorCode),
    endOffset: Number(readsUncommitted ? part.highWatermark : part.lastStableOffset),
    ...readBatches(part, offsets.get(part.partitionIndex) ?? 0),
  }));
}

/** The records from an offset on; the first batch may begin before it. */
function readBatches(
  part: fetchV17.FetchResponsePartition,
  from: number,
): Pick<Fetched, "records" | "nextOffset"> {
  const aborted = (part.abortedTransactions ?? []).toSorted((a, b) =>
    Number(b.firstOffset - a.firstOffset),
  );
  const aborting = new Set<bigint>();
  const records: KafkaRecord[] = [];
  let nextOffset = from;
  for (const batch of part.records ?? []) {
    const first = Number(batch.firstOffset);
    const last = first + batch.lastOffsetDelta;
    nextOffset = Math.max(nextOffset, last + 1);
    for (let next = aborted.at(-1); next && next.firstOffset <= last; next = aborted.at(-1)) {
      aborting.add(next.producerId);
      aborted.pop();
    }
    if (batch.attributes & IS_CONTROL) {
      const isAbortMarker = batch.records[0]?.key?.readInt16BE(2) === 0;
      if (isAbortMarker) aborting.delete(batch.producerId);
      continue;
    }
    if (batch.attributes & IS_TRANSACTIONAL && aborting.has(batch.producerId)) continue;
    for (const { offsetDelta, timestampDelta, key, value, headers } of batch.records) {
      const offset = first + offsetDelta;
      const isAppendTime = batch.attributes & HAS_APPEND_TIME;
      const time = isAppendTime ? batch.maxTimestamp : batch.firstTimestamp + timestampDelta;
      if (offset >= from) records.push({ offset, timestampMs: Number(time), key, value, headers });
    }
  }
  return { records, nextOffset };
}
