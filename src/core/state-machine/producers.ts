/** What a partition knows of subscriptions, so that each of their records takes effect once. */
import { type InvocationRequest, partitionKeyOf } from "#core/model/index";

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
  /** Comes with a floor; see `Floor`. */
  readonly landmark?: string | undefined;
}

/** A batch of this stream asks for the names of all streams that the partition knows. */
export const ALL_STREAMS = "";

/** All subscriptions, as the registry had them at an epoch. */
export interface ProducerList {
  readonly epoch: number;
  readonly producers: readonly Producer[];
}

export interface ProducerRow {
  readonly epoch: number;
  readonly streams: readonly TakenMark[];
  /** The highest `floor` of each stream. It drops no call; the next reader goes on from it. */
  readonly floors: readonly Floor[];
}

/** An offset in a stream. */
export interface StreamMark {
  readonly stream: string;
  readonly generation: number;
  readonly offset: number;
}

export interface Floor extends StreamMark {
  /** By what the source recognizes the last record before the floor, also under another offset. */
  readonly landmark?: string | undefined;
}

/** The highest offset that the partition has taken of a stream. */
export interface TakenMark extends StreamMark {
  /** Empty except after a restore that merged partitions; the first range with a key counts. */
  readonly behind: readonly RangeBehind[];
}

/** Partition keys that came from a partition which had not reached the highest offset. */
export interface RangeBehind {
  /** Both inclusive. */
  readonly start: bigint;
  readonly end: bigint;
  /** Calls for these keys are new from this offset on; 0 if that partition had taken none. */
  readonly nextOffset: number;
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
  readonly mark: TakenMark | undefined;
  readonly floor: Floor | undefined;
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
  const taken = mark?.generation === batch.generation ? mark : undefined;
  return {
    mark: taken,
    floor: floor?.generation === batch.generation ? floor : undefined,
    row: present,
    unseen: taken ? batch.calls.filter((call) => isUnseen(taken, call)) : batch.calls,
  };
}

function isUnseen(mark: TakenMark, { offset, request }: NumberedCall): boolean {
  if (offset > mark.offset) return true;
  if (mark.behind.length === 0) return false;
  const key = partitionKeyOf(request.id);
  const range = mark.behind.find(({ start, end }) => start <= key && key <= end);
  return range !== undefined && offset >= range.nextOffset;
}

/** The mark once the partition has taken a call, and so has all earlier calls of the stream. */
export function markAfter(
  { stream, generation }: IngestBatch,
  before: TakenMark | undefined,
  offset: number,
): TakenMark {
  if (before === undefined || offset >= before.offset) {
    return { stream, generation, offset, behind: [] };
  }
  const behind = before.behind.map((range) => ({
    ...range,
    nextOffset: Math.max(range.nextOffset, offset + 1),
  }));
  return { ...before, behind };
}

/** The floor that a batch sets; undefined if it adds nothing to the present one. */
export function floorAfter(batch: IngestBatch, before: Floor | undefined): Floor | undefined {
  const { stream, generation, floor: offset, landmark } = batch;
  if (offset === undefined) return undefined;
  const addsLandmark = offset === before?.offset && landmark !== undefined && !before.landmark;
  if (offset <= (before?.offset ?? -1) && !addsLandmark) return undefined;
  return { stream, generation, offset, ...(landmark !== undefined && { landmark }) };
}

/** The marks with another one for its stream; unchanged without one. */
export function withMark<Mark extends StreamMark>(
  marks: readonly Mark[],
  mark: Mark | undefined,
): readonly Mark[] {
  return mark ? [...marks.filter(({ stream }) => stream !== mark.stream), mark] : marks;
}

/** The offset before which a partition has all its calls of a stream, if it knows one. */
export function resumeOffsetOf(
  mark: TakenMark | undefined,
  floor: number | undefined,
): number | undefined {
  if (mark === undefined) return floor;
  const next = Math.min(mark.offset + 1, ...mark.behind.map(({ nextOffset }) => nextOffset));
  return next === 0 ? floor : Math.max(next, floor ?? 0);
}
