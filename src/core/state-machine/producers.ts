/**
 * Tracks the offsets of subscriptions in a partition, so that each of their records takes effect
 * once.
 *
 * A subscription reads one or more streams, such as the partitions of a Kafka topic. For each
 * stream, a partition keeps two marks. The high watermark is the highest offset that it has
 * accepted, and filters out duplicates. The low watermark is an offset below which it has all its
 * records, and tells a new reader where to resume. Epochs and generations fence off the batches
 * from before a seek.
 */
import { type InvocationRequest, partitionKeyOf } from "#core/model/index";

/**
 * One epoch of a subscription. An epoch starts with the subscription's creation or a seek of all
 * its streams, and ends with the next such seek or the deletion.
 */
export interface Producer {
  readonly subscriptionId: string;
  /**
   * Taken from a counter in the registry, so it is unique even among subscriptions that reuse an
   * id.
   */
  readonly epoch: number;
}

/** The call for one record of a stream, with the record's offset. */
export interface CallWithOffset {
  readonly offset: number;
  readonly request: InvocationRequest;
}

/**
 * The next calls from one source stream, such as a Kafka partition, to one Stet partition. An empty
 * batch only queries the highest accepted offset.
 */
export interface IngestBatch extends Producer {
  readonly stream: string;
  /** Increases with each seek of this stream alone. */
  readonly generation: number;
  /**
   * The calls in ascending order of offset. All earlier calls from this source stream to this
   * partition are already in the partition's log.
   */
  readonly calls: readonly CallWithOffset[];
  /**
   * The low watermark, if the batch sets one: the partition has all its calls from the source
   * stream below this offset.
   */
  readonly floor?: number | undefined;
  /** A fingerprint of the last source record before the low watermark; see `LowWatermark`. */
  readonly landmark?: string | undefined;
}

/** A batch with this stream name queries the names of all streams that the partition has seen. */
export const LIST_SOURCE_STREAMS = "";

/** A list of all subscriptions that existed in the registry at one epoch. */
export interface ProducerList {
  readonly epoch: number;
  readonly producers: readonly Producer[];
}

export interface ProducerRow {
  readonly epoch: number;
  readonly streams: readonly HighWatermark[];
  /**
   * The highest low watermark of each stream. It filters out no calls: the next reader resumes from
   * it.
   */
  readonly floors: readonly LowWatermark[];
}

/** An offset in one generation of a source's stream. */
export interface SourceStreamOffset {
  readonly stream: string;
  readonly generation: number;
  readonly offset: number;
}

/** An offset below which the partition has all its calls of a stream. Readers resume from it. */
export interface LowWatermark extends SourceStreamOffset {
  /**
   * A fingerprint by which the source recognises the last record before the low watermark, even if
   * that record has another offset by then.
   */
  readonly landmark?: string | undefined;
}

/** The highest offset of a stream that the partition has accepted. */
export interface HighWatermark extends SourceStreamOffset {
  /**
   * The key ranges that have accepted less of the source stream than this watermark says. Empty
   * except after a restore that merged partitions. If ranges overlap, the first applies.
   */
  readonly behind: readonly LaggingKeyRange[];
}

/**
 * A key range that lags behind its partition's high watermark. It arises when a restore merges
 * partitions that had accepted a source stream up to different offsets.
 */
export interface LaggingKeyRange {
  /** The range of partition keys. Both ends are inclusive. */
  readonly start: bigint;
  readonly end: bigint;
  /**
   * The first source offset that this key range has not accepted; its calls below that are
   * duplicates. It is 0 if the range had accepted no call before partitions were merged.
   */
  readonly nextOffset: number;
}

/**
 * The watermarks of each subscription in this partition, by subscription id. The rows are always in
 * memory.
 */
export interface ProducerTable {
  readonly rows: ReadonlyMap<string, ProducerRow>;
  set(subscriptionId: string, row: ProducerRow | undefined): void;
}

/** Name of the row that holds the epoch of the latest `ProducerList`. */
export const PRODUCER_LIST_ROW = "";

/** A partition's progress in the stream of a batch. */
interface StreamProgress {
  /** The highest accepted offset of the source stream. Undefined before its first call. */
  readonly mark: HighWatermark | undefined;
  readonly floor: LowWatermark | undefined;
  /** The subscription's row for the batch's epoch. */
  readonly row: ProducerRow;
  /** The calls of the batch that the partition has not accepted yet. */
  readonly unseen: readonly CallWithOffset[];
}

/**
 * Compares a batch with the partition's progress. Returns undefined if the batch is fenced: its
 * subscription was deleted or had a seek after the batch was made.
 */
export function sourceStreamProgressOf(
  { rows }: ProducerTable,
  batch: IngestBatch,
): StreamProgress | undefined {
  const row = rows.get(batch.subscriptionId);
  const isKnown = row?.epoch === batch.epoch;
  // Reject the batch if its subscription has a newer epoch, or was deleted. Applying the last
  // `ProducerList` stored a row for every existing subscription, so a subscription without a row
  // was deleted, unless its epoch is newer than that list.
  if (!isKnown && batch.epoch <= ((row ?? rows.get(PRODUCER_LIST_ROW))?.epoch ?? 0))
    return undefined;
  const present = isKnown ? row : { epoch: batch.epoch, streams: [], floors: [] };
  const mark = present.streams.find(({ stream }) => stream === batch.stream);
  const lowWatermark = present.floors.find(({ stream }) => stream === batch.stream);
  if (mark !== undefined && mark.generation > batch.generation) return undefined;
  if (lowWatermark !== undefined && lowWatermark.generation > batch.generation) return undefined;
  const taken = mark?.generation === batch.generation ? mark : undefined;
  return {
    mark: taken,
    floor: lowWatermark?.generation === batch.generation ? lowWatermark : undefined,
    row: present,
    unseen: taken ? batch.calls.filter((call) => isUnseen(taken, call)) : batch.calls,
  };
}

function isUnseen(mark: HighWatermark, { offset, request }: CallWithOffset): boolean {
  if (offset > mark.offset) return true;
  if (mark.behind.length === 0) return false;
  const key = partitionKeyOf(request.id);
  const range = mark.behind.find(({ start, end }) => start <= key && key <= end);
  return range !== undefined && offset >= range.nextOffset;
}

/**
 * Returns the high watermark after accepting the call at `offset`, which implies all earlier calls.
 */
export function highWatermarkAfter(
  { stream, generation }: IngestBatch,
  before: HighWatermark | undefined,
  offset: number,
): HighWatermark {
  if (before === undefined || offset >= before.offset) {
    return { stream, generation, offset, behind: [] };
  }
  const behind = before.behind.map((range) => ({
    ...range,
    nextOffset: Math.max(range.nextOffset, offset + 1),
  }));
  return { ...before, behind };
}

/**
 * Returns the low watermark that a batch sets, or undefined if it adds nothing to the current one.
 */
export function lowWatermarkAfter(
  batch: IngestBatch,
  before: LowWatermark | undefined,
): LowWatermark | undefined {
  const { stream, generation, floor: offset, landmark: fingerprint } = batch;
  if (offset === undefined) return undefined;
  const addsFingerprint =
    offset === before?.offset && fingerprint !== undefined && !before.landmark;
  if (offset <= (before?.offset ?? -1) && !addsFingerprint) return undefined;
  return {
    stream,
    generation,
    offset,
    ...(fingerprint !== undefined && { landmark: fingerprint }),
  };
}

/**
 * Replaces the watermark of one source stream in a list. Returns the list unchanged if `mark` is
 * undefined.
 */
export function withWatermark<Mark extends SourceStreamOffset>(
  marks: readonly Mark[],
  mark: Mark | undefined,
): readonly Mark[] {
  return mark ? [...marks.filter(({ stream }) => stream !== mark.stream), mark] : marks;
}

/**
 * Returns the offset at which to resume reading a source stream: the partition has all its calls
 * below it. Returns undefined if the watermarks give no such offset.
 */
export function resumeOffsetOf(
  mark: HighWatermark | undefined,
  lowWatermark: number | undefined,
): number | undefined {
  if (mark === undefined) return lowWatermark;
  const next = Math.min(mark.offset + 1, ...mark.behind.map(({ nextOffset }) => nextOffset));
  return next === 0 ? lowWatermark : Math.max(next, lowWatermark ?? 0);
}
