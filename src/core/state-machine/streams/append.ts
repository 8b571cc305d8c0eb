/** Applies appends by the rules of the Durable Streams protocol. */
import {
  mediaTypeOf,
  type StreamBounds,
  type StreamOutcome,
  type StreamProducer,
  type StreamRefusal,
  type StreamWrite,
} from "#core/model/index";
import { endWriter, writerEndedRefusal } from "./drafts.ts";
import {
  appendChunk,
  changeStreamHead,
  findExceededBound,
  type StreamEdit,
  streamClosedRefusal,
  streamRefusal,
  streamSuccess,
} from "./stream-edit.ts";
import type { AppendDedupState, StreamHead } from "./stream-rows.ts";

type Append = StreamWrite & { readonly kind: "append" };

export function appendToStream(
  edit: StreamEdit,
  write: Append,
  bounds: StreamBounds,
): StreamOutcome {
  const { head } = edit;
  const { messages, producer, closes } = write;
  const draft = write.draft === undefined ? undefined : head.writer?.draft;
  if (write.draft !== draft?.id) return writerEndedRefusal(head);
  const known: AppendDedupState = draft ?? head;
  const last = producer && known.producers.find(({ id }) => id === producer.id);
  const late = producer && last && outcomeOfLateAppend(head, producer, last);
  if (late !== undefined) return late;
  if (head.isClosed) {
    const isRepeated = messages === undefined && producer === undefined;
    return isRepeated ? streamSuccess(head, false) : streamClosedRefusal(head);
  }
  const problem =
    findConflict(head, known, write) ??
    (producer && findProducerProblem(head, { producer, last, known }, bounds)) ??
    (messages && findExceededBound(head, messages, bounds));
  if (problem !== undefined) return problem;

  if (messages !== undefined) appendChunk(edit, { ...messages, isDraft: draft && true });
  const order = write.order ?? known.order;
  const producers =
    producer === undefined
      ? known.producers
      : [...known.producers.filter((each) => each !== last), producer];
  if (draft === undefined || head.writer === undefined) {
    changeStreamHead(edit, { order, producers, retentionMs: bounds.retentionMs });
    if (closes) closeStream(edit);
  } else {
    const from = draft.from ?? (messages && head.end);
    const count = draft.count + (messages?.count ?? 0);
    const written = { id: draft.id, from, count, attemptMs: draft.attemptMs, order, producers };
    changeStreamHead(edit, { writer: { ...head.writer, draft: written } });
  }
  return { ...streamSuccess(edit.head, true), sequence: producer?.sequence };
}

/**
 * Closes a stream. If a handler still has a writer open on the stream, that writer is ended as if
 * the handler's invocation had ended.
 */
export function closeStream(edit: StreamEdit): void {
  if (edit.head.isClosed) return;
  endWriter(edit);
  changeStreamHead(edit, { isClosed: true, owner: undefined, touchedAtMs: edit.turn.nowMs });
}

/**
 * Returns the outcome for a duplicate append, or for a producer that a later epoch has fenced.
 * Returns undefined for a new append.
 */
function outcomeOfLateAppend(
  head: StreamHead,
  { epoch, sequence }: StreamProducer,
  last: StreamProducer,
): StreamOutcome | undefined {
  if (epoch < last.epoch) {
    const rest = `has appends of this producer with the epoch ${last.epoch}`;
    return { ...streamRefusal("STREAM_PRODUCER_FENCED", head, rest), expected: last.epoch };
  }
  if (epoch > last.epoch || sequence > last.sequence) return undefined;
  return { ...streamSuccess(head, false), sequence: last.sequence };
}

function findConflict(
  head: StreamHead,
  known: AppendDedupState,
  { messages, contentType, order }: Append,
): StreamRefusal | undefined {
  if (messages !== undefined && mediaTypeOf(contentType) !== mediaTypeOf(head.contentType)) {
    return contentTypeConflict(head);
  }
  if (order === undefined || known.order === undefined || order > known.order) return undefined;
  return streamRefusal(
    "STREAM_CONFLICT",
    head,
    "has an append with the same or a later Stream-Seq",
  );
}

export function contentTypeConflict(head: StreamHead): StreamRefusal {
  return streamRefusal(
    "STREAM_CONFLICT",
    head,
    `has the content type ${mediaTypeOf(head.contentType)}`,
  );
}

interface Producing {
  readonly producer: StreamProducer;
  /** The producer's previous append. */
  readonly last: StreamProducer | undefined;
  readonly known: AppendDedupState;
}

function findProducerProblem(
  head: StreamHead,
  { producer, last, known }: Producing,
  { producersMax }: StreamBounds,
): StreamRefusal | undefined {
  if (last === undefined && known.producers.length >= producersMax) {
    const bound = `${producersMax} producers (streams.max-producers)`;
    return streamRefusal("STREAM_FULL", head, `can have at most ${bound}`);
  }
  const expected = last?.epoch === producer.epoch ? last.sequence + 1 : 0;
  if (producer.sequence === expected) return undefined;
  if (last !== undefined && expected === 0) {
    return streamRefusal("INVALID_ARGUMENT", head, "takes a new epoch only with Producer-Seq 0");
  }
  const rest = `expects Producer-Seq ${expected} from this producer`;
  return { ...streamRefusal("STREAM_PRODUCER_GAP", head, rest), expected };
}
