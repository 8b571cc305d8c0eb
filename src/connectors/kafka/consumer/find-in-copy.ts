/** Finds the place of a subscription in a topic that may be a copy of the one that it has read. */
import type { Standing } from "#connectors/subscriptions/source";
import { UnreadableBatchError } from "../client/batch-reader.ts";
import type { Topic } from "../client/brokers.ts";
import { finalLandmark, isRecordOf, type Landmark, landmarkOf } from "./landmark.ts";
import { type Link, offsetsAt, scan } from "./link.ts";

/** How far a search reads in a partition, from the first record that is not older than its aim. */
const SEARCH = { recordsMax: 200_000, bytesMax: 128 * 1024 * 1024 };
/** Newer records behind a find, among which no second one may be: times do not always rise. */
const NEWER_RECORDS = 100;

/** One partition, in the former topic and in the present one. */
export interface Compared {
  readonly partition: number;
  readonly standing: Standing;
  /** Where the subscription would go on in the former topic. */
  readonly formerOffset: number;
  /** Of the present topic. */
  readonly first: number;
  readonly end: number;
  readonly groupOffset: number | undefined;
}

/** The offset at which a partition goes on without a repeat or a gap; undefined if unknown. */
export async function findInCopy(
  link: Link,
  topic: Topic,
  compared: Compared,
): Promise<number | undefined> {
  const { partition, standing, formerOffset, groupOffset, first, end } = compared;
  const landmark = finalLandmark(standing);
  try {
    const found = landmark && (await search(link, topic, partition, landmark));
    if (found !== undefined) return found + 1;
    // An offset that a tool has translated is often too early. It counts only if it is our own.
    if (groupOffset !== formerOffset || groupOffset < first || groupOffset > end) return undefined;
    if (landmark === undefined || landmark.offset < first) return groupOffset;
    // The copy may have given its records new times.
    for await (const record of scan(link, topic, { partition, offset: landmark.offset })) {
      const isSame = record.offset === landmark.offset;
      return isSame && landmarkOf(record).checksum === landmark.checksum ? groupOffset : undefined;
    }
    return undefined;
  } catch (error) {
    if (error instanceof UnreadableBatchError) return undefined;
    throw error;
  }
}

/** The offset of the only record with the time, the key and the value of a landmark. */
async function search(link: Link, topic: Topic, partition: number, landmark: Landmark) {
  const times = await offsetsAt(link, topic, Math.max(0, landmark.timestampMs), [partition]);
  let found: number | undefined;
  let [records, bytes, newer] = [0, 0, 0];
  for await (const record of scan(link, topic, { partition, offset: times.get(partition) ?? 0 })) {
    if (isRecordOf(landmark, record)) {
      if (found !== undefined) return undefined;
      found = record.offset;
    }
    if (found !== undefined && record.timestampMs > landmark.timestampMs) newer += 1;
    if (newer === NEWER_RECORDS) break;
    bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0);
    if (++records > SEARCH.recordsMax || bytes > SEARCH.bytesMax) return undefined;
  }
  return found;
}

/** What an operator needs to know to choose the place. */
export function describeCompared({ partition, standing, formerOffset, ...copy }: Compared): string {
  const time = new Date(finalLandmark(standing)?.timestampMs ?? Number.NaN).toJSON();
  return (
    `Partition ${partition} was read up to offset ${formerOffset}` +
    `${time === null ? "" : `, last a record of ${time}`}. Here it ends at ${copy.end}, and the ` +
    `group has ${copy.groupOffset === undefined ? "no offset" : `the offset ${copy.groupOffset}`}`
  );
}
