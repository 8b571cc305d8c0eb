/** What a partition knows of subscriptions, so that each of their records takes effect once. */
import type { InvocationRequest } from "#model";

/** A subscription from its creation or a seek of all streams, to the next one or its deletion. */
export interface Producer {
  readonly subscriptionId: string;
  /** From a counter of the registry, so also unique among subscriptions that reuse an id. */
  readonly epoch: number;
}

/** The call that a record of a stream stands for. */
export interface NumberedCall {
  readonly offset: number;
  readonly request: InvocationRequest;
}

/** The next calls of one stream for one partition; without any, it asks for the highest offset. */
export interface IngestBatch extends Producer {
  readonly stream: string;
  /** Rises when this stream alone is sought. */
  readonly generation: number;
  /** By rising offset. All earlier calls of the stream for this partition are in its log. */
  readonly calls: readonly NumberedCall[];
  /** The partition has all its calls of the stream before this offset, even if those are none. */
  readonly floor?: number | undefined;
}

/** All subscriptions, as the registry had them at an epoch. */
export interface ProducerList {
  readonly epoch: number;
  readonly producers: readonly Producer[];
}

export interface ProducerRow {
  readonly epoch: number;
  readonly streams: readonly StreamMark[];
  /** The highest `floor` of each stream. It drops no call; a restored cluster reads on from it. */
  readonly floors: readonly StreamMark[];
}

/** An offset in a stream; in `streams`, the highest that the partition has taken. */
export interface StreamMark {
  readonly stream: string;
  readonly generation: number;
  readonly offset: number;
}

/** Rows by subscription id; always in memory. */
export interface ProducerTable {
  readonly rows: ReadonlyMap<string, ProducerRow>;
  set(subscriptionId: string, row: ProducerRow | undefined): void;
}

/** Name of the row that holds the epoch of the latest `ProducerList`. */
export const LISTED = "";

/** Where the stream of a batch stands in a partition. */
interface Standing {
  /** Undefined before the first call. */
  readonly highestOffset: number | undefined;
  readonly floor: number | undefined;
  /** The row of this epoch. */
  readonly row: ProducerRow;
  /** The calls of the batch that the partition has yet to take. */
  readonly unseen: readonly NumberedCall[];
}

/** Undefined if the subscription was deleted or sought after the batch was made. */
export function standingOf({ rows }: ProducerTable, batch: IngestBatch): Standing | undefined {
  const row = rows.get(batch.subscriptionId);
  const isKnown = row?.epoch === batch.epoch;
  // A list gives each of its subscriptions a row, so one without a row must be newer than the list.
  if (!isKnown && batch.epoch <= ((row ?? rows.get(LISTED))?.epoch ?? 0)) return undefined;
  const present = isKnown ? row : { epoch: batch.epoch, streams: [], floors: [] };
  const mark = present.streams.find(({ stream }) => stream === batch.stream);
  const floor = present.floors.find(({ stream }) => stream === batch.stream);
  if (mark !== undefined && mark.generation > batch.generation) return undefined;
  if (floor !== undefined && floor.generation > batch.generation) return undefined;
  const highestOffset = mark?.generation === batch.generation ? mark.offset : undefined;
  return {
    highestOffset,
    floor: floor?.generation === batch.generation ? floor.offset : undefined,
    row: present,
    unseen: batch.calls.filter(({ offset }) => offset > (highestOffset ?? -1)),
  };
}

/** The marks with that of the batch's stream at an offset; unchanged without an offset. */
export function withMark(
  marks: readonly StreamMark[],
  { stream, generation }: IngestBatch,
  offset: number | undefined,
): readonly StreamMark[] {
  if (offset === undefined) return marks;
  return [...marks.filter((each) => each.stream !== stream), { stream, generation, offset }];
}

/** The offset before which a partition has all its calls of a stream, if it knows one. */
export function resumeOffsetOf(
  highestOffset: number | undefined,
  floor: number | undefined,
): number | undefined {
  return highestOffset === undefined ? floor : Math.max(highestOffset + 1, floor ?? 0);
}
