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
}

/** All subscriptions, as the registry had them at an epoch. */
export interface ProducerList {
  readonly epoch: number;
  readonly producers: readonly Producer[];
}

export interface ProducerRow {
  readonly epoch: number;
  readonly streams: readonly StreamMark[];
}

/** The highest offset that the partition has taken of a stream. */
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
  readonly otherStreams: readonly StreamMark[];
  /** The calls of the batch that the partition has yet to take. */
  readonly unseen: readonly NumberedCall[];
}

/** Undefined if the subscription was deleted or sought after the batch was made. */
export function standingOf({ rows }: ProducerTable, batch: IngestBatch): Standing | undefined {
  const row = rows.get(batch.subscriptionId);
  const isKnown = row?.epoch === batch.epoch;
  // A list gives each of its subscriptions a row, so one without a row must be newer than the list.
  if (!isKnown && batch.epoch <= ((row ?? rows.get(LISTED))?.epoch ?? 0)) return undefined;
  const streams = isKnown ? row.streams : [];
  const mark = streams.find(({ stream }) => stream === batch.stream);
  if (mark !== undefined && mark.generation > batch.generation) return undefined;
  const highestOffset = mark?.generation === batch.generation ? mark.offset : undefined;
  return {
    highestOffset,
    otherStreams: streams.filter((each) => each !== mark),
    unseen: batch.calls.filter(({ offset }) => offset > (highestOffset ?? -1)),
  };
}
