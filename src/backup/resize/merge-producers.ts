/**
 * Merges the offsets of subscriptions. The old partitions that feed a new one have each reached a
 * different offset of a stream. Taking the highest would lose records, and taking the lowest would
 * repeat some. So the new partition records which of its key ranges are behind.
 */
import { decode, encode } from "#base/wire-codec";
import { producerRowCodec } from "#core/records/producer-codec";
import {
  type HighWatermark,
  type LaggingKeyRange,
  PRODUCER_LIST_ROW,
  type ProducerRow,
  resumeOffsetOf,
  type SourceStreamOffset,
} from "#core/state-machine/index";
import { type PartitionKeyRange, uniformPartitionKeyRange } from "#partitioning";
import {
  prefixedTextKey,
  readTextKey,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "#runtime/partition-store/keys";
import type { RowTransfer } from "./transfer.ts";

/** The key range and the producer rows that one old partition contributes to a new one. */
interface Share {
  readonly keys: PartitionKeyRange;
  readonly rows: ReadonlyMap<string, ProducerRow>;
}

export async function mergeSubscriptionOffsets(
  transfer: RowTransfer,
  target: number,
): Promise<void> {
  const own = uniformPartitionKeyRange(target, transfer.to.partitionCount);
  const shares: Share[] = [];
  for (const source of transfer.sourcesOf(target)) {
    const rows = new Map<string, ProducerRow>();
    for await (const { key, value } of transfer.rows(source, TABLES.producer)) {
      rows.set(readTextKey(key.subarray(TABLE_PREFIX_BYTES)), decode(producerRowCodec, value));
    }
    shares.push({
      keys: clip(uniformPartitionKeyRange(source, transfer.from.partitionCount), own),
      rows,
    });
  }
  for (const id of new Set(shares.flatMap(({ rows }) => [...rows.keys()]))) {
    const row = mergeRows(shares, id);
    const key = prefixedTextKey(tablePrefix(target, TABLES.producer), id);
    if (row !== undefined) await transfer.put(key, encode(producerRowCodec, row));
  }
}

/**
 * Merges the old partitions' offset rows of one subscription, using only its latest epoch. Returns
 * undefined if any partition shows that the subscription was deleted.
 */
function mergeRows(shares: readonly Share[], id: string): ProducerRow | undefined {
  const epoch = Math.max(...shares.map(({ rows }) => rows.get(id)?.epoch ?? 0));
  const isDeleted = ({ rows }: Share) =>
    !rows.has(id) && (rows.get(PRODUCER_LIST_ROW)?.epoch ?? 0) >= epoch;
  if (shares.some(isDeleted)) return undefined;
  const parts = shares.map(({ keys, rows }) => {
    const row = rows.get(id);
    return { keys, ...(row?.epoch === epoch ? row : { streams: [], floors: [] }) };
  });
  const streams = latestOfEach(parts.flatMap((part) => part.streams)).map((latest) => {
    const ranges = parts.flatMap((part) => rangesOf(part.keys, findLike(part.streams, latest)));
    return { ...latest, behind: ranges.filter(({ nextOffset }) => nextOffset <= latest.offset) };
  });
  // A subscription resumes from the lowest of the old partitions' resume offsets, so that no
  // partition misses a record.
  const lowWatermarks = latestOfEach(parts.flatMap((part) => part.floors)).flatMap((latest) => {
    const offsets = parts.flatMap(
      (part) =>
        resumeOffsetOf(findLike(part.streams, latest), findLike(part.floors, latest)?.offset) ?? [],
    );
    return offsets.length < parts.length ? [] : { ...latest, offset: Math.min(...offsets) };
  });
  return { epoch, streams, floors: lowWatermarks };
}

/** Returns the highest offset of each source stream, within that stream's latest generation. */
function latestOfEach(marks: readonly SourceStreamOffset[]): readonly SourceStreamOffset[] {
  const rising = marks.toSorted(
    (left, right) => left.generation - right.generation || left.offset - right.offset,
  );
  return [...new Map(rising.map((mark) => [mark.stream, mark])).values()];
}

function findLike<Mark extends SourceStreamOffset>(
  marks: readonly Mark[],
  other: SourceStreamOffset,
) {
  return marks.find((mark) => mark.stream === other.stream && mark.generation === other.generation);
}

/** Returns the next offset in a stream for each key range of one old partition. */
function rangesOf(
  keys: PartitionKeyRange,
  mark: HighWatermark | undefined,
): readonly LaggingKeyRange[] {
  if (mark === undefined) return [{ ...keys, nextOffset: 0 }];
  const earlier = mark.behind.map((range) => ({ ...range, ...clip(range, keys) }));
  const rest = { ...keys, nextOffset: mark.offset + 1 };
  return [...earlier.filter(({ start, end }) => start <= end), rest];
}

function clip(range: PartitionKeyRange, { start, end }: PartitionKeyRange): PartitionKeyRange {
  return {
    start: range.start > start ? range.start : start,
    end: range.end < end ? range.end : end,
  };
}
