/**
 * Drafts let a step write to a stream, although the step may run several times and two runs may
 * overlap.
 *
 * A handler opens a writer, and each run of the step begins a new draft, which discards the
 * previous draft: the stream appends a reset that tells readers to drop those messages. The handler
 * then commits the draft of the run that its journal has recorded.
 */
import { compactBytes } from "#base/copy-bytes";
import type { StreamCall, StreamOutcome, StreamRefusal, StreamWrite } from "#core/model/index";
import {
  appendChunk,
  changeStreamHead,
  nextOffsetHash,
  type StreamEdit,
  streamClosedRefusal,
  streamRefusal,
  streamSuccess,
} from "./stream-edit.ts";
import {
  isSameCaller,
  type OpenDraft,
  type PastDraft,
  type StreamCaller,
  type StreamChunk,
  type StreamHead,
} from "./stream-rows.ts";

/**
 * The number of ended drafts that a stream remembers, so that a handler can still commit one of
 * them. That is needed only if a stale run of a step has begun a new draft, and so has ended the
 * draft that the journal recorded.
 */
const PAST_DRAFTS_MAX = 16;
/**
 * The most ranges of discarded drafts that a stream may have. Consecutive failed runs of a step
 * share one range.
 */
const DISCARDED_MAX = 10_000;

export function openWriter(
  edit: StreamEdit,
  caller: StreamCaller,
  { writer: id, reset, keeps }: StreamCall & { readonly kind: "open" },
): StreamOutcome {
  const { head } = edit;
  if (head.isClosed) return streamClosedRefusal(head);
  if (head.writer !== undefined) {
    const rest = `has an open writer of the invocation ${head.writer.caller.invocationId}`;
    return streamRefusal("STREAM_WRITER_OPEN", head, rest);
  }
  const problem = findTooManyDiscarded(head);
  if (problem !== undefined) return problem;
  const openedAt = head.end.position;
  const writer = { id, caller, reset: compactBytes(reset), keeps, openedAt, draft: undefined };
  changeStreamHead(edit, { writer, touchedAtMs: edit.turn.nowMs });
  return streamSuccess(head, true);
}

/**
 * A request that has waited in a cut-off node may arrive after that of the next attempt. It then
 * begins no draft, since it would end the run that counts.
 */
export function beginDraft(
  edit: StreamEdit,
  { writer: writerId, attemptMs }: StreamWrite & { readonly kind: "begin" },
): StreamOutcome {
  const { writer, pastDrafts } = edit.head;
  if (writer?.id !== writerId) return writerEndedRefusal(edit.head);
  const openAtMs = writer.draft?.attemptMs ?? 0;
  // A time in the future comes from a wrong clock, and must not keep all later runs out.
  const isLate = attemptMs !== undefined && attemptMs < openAtMs && openAtMs <= edit.turn.nowMs;
  if (isLate) return streamSuccess(edit.head, false);
  const problem = findTooManyDiscarded(edit.head);
  if (problem !== undefined) return problem;
  // Use a hash as the draft's id, so that after a restore a new draft cannot reuse an id that a
  // journal has recorded.
  const id = `${nextOffsetHash(Number(writer.draft?.id ?? pastDrafts.at(-1)?.id ?? 0), edit.turn)}`;
  endDraft(edit, false);
  const draft = { id, from: undefined, count: 0, attemptMs, producers: [], order: undefined };
  changeStreamHead(edit, { writer: { ...writer, draft } });
  return { ...streamSuccess(edit.head, true), draft: id };
}

export function writerEndedRefusal(head: StreamHead): StreamRefusal {
  const rest = head.isClosed
    ? "is closed, so its writer has ended"
    : "has another draft by now, or its writer has ended";
  return streamRefusal("STREAM_WRITER_ENDED", head, rest);
}

function findTooManyDiscarded(head: StreamHead): StreamRefusal | undefined {
  if (head.discarded.length < DISCARDED_MAX) return undefined;
  return streamRefusal("STREAM_FULL", head, `can have at most ${DISCARDED_MAX} discarded drafts`);
}

/**
 * Ends the caller's writer and makes the named draft permanent. If a later run of the step has
 * discarded that draft, its messages are appended again.
 */
export function commitDraft(
  edit: StreamEdit,
  caller: StreamCaller,
  { draft: id, count }: StreamCall & { readonly kind: "commit" },
): StreamOutcome {
  const { head } = edit;
  const { writer } = head;
  if (writer === undefined || !isSameCaller(writer.caller, caller)) {
    if (head.isClosed) return streamClosedRefusal(head);
    return streamRefusal("STREAM_DRAFT_LOST", head, "has no open writer of this invocation");
  }
  const past = head.pastDrafts.find((draft) => draft.id === id);
  const named = writer.draft?.id === id ? writer.draft : past;
  const isTrimmed = past !== undefined && !past.isKept && past.from < head.start.position;
  let problem: string | undefined;
  if (named === undefined || isTrimmed) problem = "does not have the draft that the commit names";
  else if (count !== undefined && count !== named.count) {
    problem = `has ${named.count} messages of this draft, and the step has sent ${count}`;
  }
  // The writer ends even if the commit fails, so that the handler can open a new writer.
  endWriter(edit, problem === undefined && past === undefined);
  if (problem !== undefined) return streamRefusal("STREAM_DRAFT_LOST", head, problem);
  if (past?.isKept === false) appendAgain(edit, past);
  return streamSuccess(edit.head, true);
}

/**
 * Ends the stream's open writer (a handler's streamed step), if there is one.
 * @param keepsDraft whether to keep the open draft; defaults to the option with which the writer
 *   was opened
 */
export function endWriter(edit: StreamEdit, keepsDraft = edit.head.writer?.keeps): void {
  if (keepsDraft === undefined) return;
  endDraft(edit, keepsDraft);
  changeStreamHead(edit, { writer: undefined, touchedAtMs: edit.turn.nowMs });
}

function endDraft(edit: StreamEdit, isKept: boolean): void {
  const { writer, end, pastDrafts } = edit.head;
  if (writer?.draft === undefined) return;
  const { id, from = end, count } = writer.draft;
  const past = { id, from: from.position, to: end.position, count, isKept };
  changeStreamHead(edit, { pastDrafts: [...pastDrafts.slice(1 - PAST_DRAFTS_MAX), past] });
  if (!isKept) discard(edit, writer.draft, writer.reset);
}

/**
 * Discards a draft (the messages of one run of a step). Appends a reset that tells readers to drop
 * everything since the draft began, and then appends again the other writers' messages that the
 * reset has dropped too.
 */
function discard(edit: StreamEdit, { from, count }: OpenDraft, reset: Uint8Array): void {
  if (from === undefined) return;
  const { end, discarded } = edit.head;
  const drop = end.count - from.count;
  const others = drop === count ? [] : chunksBetween(edit, from.position, end.position);
  appendChunk(edit, { data: reset, count: 1, drop });
  const to = { position: edit.head.end.position, hash: edit.head.end.hash };
  const last = discarded.at(-1);
  const ranges =
    last?.to.position === from.position
      ? [...discarded.slice(0, -1), { from: last.from, to }]
      : [...discarded, { from: from.position, to }];
  changeStreamHead(edit, { discarded: ranges });
  for (const chunk of others) if (chunk.isDraft !== true) appendChunk(edit, chunk);
}

function appendAgain(edit: StreamEdit, draft: PastDraft): void {
  for (const chunk of chunksBetween(edit, draft.from, draft.to)) {
    if (chunk.isDraft === true) appendChunk(edit, chunk);
  }
  const others = edit.head.pastDrafts.filter(({ id }) => id !== draft.id);
  changeStreamHead(edit, { pastDrafts: [...others, { ...draft, isKept: true }] });
}

function chunksBetween({ turn, id }: StreamEdit, from: number, to: number): readonly StreamChunk[] {
  return turn.state.streams.chunks(id, { from, to, bytesMax: Number.POSITIVE_INFINITY });
}
