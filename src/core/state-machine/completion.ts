import { assert } from "#base/assert";
import {
  type CompletedStatus,
  type DeploymentPin,
  type InboxedStatus,
  type InvocationId,
  type InvocationMetadata,
  type InvocationResult,
  type InvocationTarget,
  type InvokedStatus,
  isExclusive,
  isWorkflowRun,
  type JournalPosition,
  type PausedStatus,
  type ScheduledStatus,
  type SuspendedStatus,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { compareCodePoints } from "./entries/state.ts";
import { type EndedInvocation, sendEndEvents } from "./event-rules.ts";
import {
  hasRunBefore,
  leaveLimitQueue,
  releaseLimits,
  releaseLock,
} from "./flow-control/admission.ts";
import { refusalInPlaceOf } from "./flow-control/refused-retries.ts";
import { hasWaitsFeature } from "./flow-control/wait-rule.ts";
import { checkBatchResult } from "./groups/batch.ts";
import { uncountGroupedCall } from "./groups/grouped-calls.ts";
import { reportEndToGroup, withGroupFields } from "./groups/member.ts";
import { initialJournalPosition } from "./journal-draft.ts";
import { appendCompletionToFeed, appendFeedChange } from "./note-change.ts";
import { expireAfterHandler, succeededWithoutCancel } from "./objects/expiry.ts";
import { afterStateChange, beforeStateChange } from "./objects/state-changes.ts";
import { dropSleeps } from "./open-sleeps.ts";
import { REPLY_RETENTION_MS, rememberEndedRequest } from "./repeated-request.ts";
import { dropSinkPageLater, respondToAllSinks } from "./sinks.ts";
import { detachFromStreams } from "./streams/callers.ts";
import type { Turn } from "./turn.ts";

/** An invocation that has run and has not ended. */
export type StartedStatus = InvokedStatus | SuspendedStatus | PausedStatus;

/** The data needed to end an invocation: its last status, journal and result. */
export interface InvocationEnding {
  readonly id: InvocationId;
  readonly status: StartedStatus;
  readonly journal: JournalPosition;
  readonly pin: DeploymentPin | undefined;
  readonly result: InvocationResult;
  /** Whether the handler failed because it was cancelled. Copied into the completed status. */
  readonly wasCancelled?: boolean | undefined;
  /** Report to waiting clients that a limit or group refused the call. */
  readonly isRefused?: boolean | undefined;
}

/**
 * Ends an invocation: sends the result to all waiting callers, keeps its data for the retention
 * period, and frees its key and its concurrency slots.
 */
export function completeInvocation(turn: Turn, reported: InvocationEnding): void {
  const { hasClaims, seat } = reported.status.metadata;
  const refusal = hasClaims && refusalInPlaceOf(turn, reported.id, reported.result);
  const own = refusal ? { ...reported, result: refusal, wasCancelled: false } : reported;
  const ending = seat ? checkBatchResult(turn, own) : own;
  const { id, status, result } = ending;
  const { metadata } = status;
  // Check now whether an expiry handler succeeded without being cancelled, since ending the
  // invocation may delete the journal that shows this.
  const isDone = metadata.isExpiry === true && succeededWithoutCancel(turn, id, result);
  conclude(turn, ending);
  if (metadata.isExpiry === true) expireAfterHandler(turn, metadata, isDone);
  if (status.kind === "invoked" || metadata.hasClaims === true) {
    releaseLimits(turn, id, metadata, result.kind);
  }
  if (isExclusive(metadata.target)) releaseLock(turn, serviceInstanceKeyOf(metadata.target));
  if (metadata.seat !== undefined) reportEndToGroup(turn, id, metadata, { result, hasRun: true });
}

/**
 * Ends a call that has waited in a debounce, batch or singleton, and stores the result of the call
 * that ran on its behalf.
 */
export function completeWithGroupResult(
  turn: Turn,
  id: InvocationId,
  status: InboxedStatus,
  result: InvocationResult,
): void {
  conclude(turn, endingWithoutRun(turn, id, status, { result, isRefused: false }));
  // Even a call that never ran may hold permits: a restart takes them over from the old journal.
  if (status.metadata.hasClaims === true) releaseLimits(turn, id, status.metadata, "failure");
}

/** The outcome of a call that never started. */
interface Outcome {
  readonly result: InvocationResult;
  readonly isRefused: boolean;
}

function endingWithoutRun(
  turn: Turn,
  id: InvocationId,
  waiting: ScheduledStatus | InboxedStatus,
  { result, isRefused }: Outcome,
): InvocationEnding {
  const { sinks, modifiedAtMs } = waiting;
  const { inboxedAtMs, resumed } = waiting.kind === "inboxed" ? waiting : NOT_INBOXED;
  const metadata = withGroupFields(
    waiting.metadata,
    hasWaitsFeature(turn.state) ? { isRefused } : {},
  );
  const journal = resumed?.journal ?? initialJournalPosition(metadata);
  const progress = { journal, pin: resumed?.pin };
  const status = { metadata, sinks, modifiedAtMs, inboxedAtMs, runningAtMs: 0, ...progress };
  return { id, status: { kind: "paused", ...status }, result, isRefused, ...progress };
}

const NOT_INBOXED = { inboxedAtMs: undefined, resumed: undefined };

/** Ends a call that a limit or its group has refused, and retains the refusal like any result. */
export function completeRefused(
  turn: Turn,
  id: InvocationId,
  status: InboxedStatus,
  result: InvocationResult,
): void {
  const { metadata } = status;
  const { parts = [], isAwaited } = metadata.flow?.group ?? {};
  // If the refused invocation was to run a batch, do not retain its result. Each call in the batch
  // stores the refusal itself, and is retried separately.
  const isBatch = parts.length > 0 && hasWaitsFeature(turn.state);
  const completionMs = isBatch ? 0 : metadata.retention.completionMs;
  // A caller that receives the refusal will send the call again. So drop the journal, or an
  // operator's restart could run the same input a second time.
  const retention = isBatch || isAwaited ? { completionMs, journalMs: 0 } : metadata.retention;
  const refused = { ...status, metadata: { ...metadata, retention } };
  keepUnstarted(turn, id, refused, { result, isRefused: true });
}

function keepUnstarted(
  turn: Turn,
  id: InvocationId,
  status: ScheduledStatus | InboxedStatus,
  outcome: Outcome,
): void {
  const { metadata } = status;
  const { result } = outcome;
  leaveQueue(turn, id, status);
  if (metadata.isExpiry === true) expireAfterHandler(turn, metadata, false);
  // Pass the waiting status for the outgoing events, so that they get their ids like those of any
  // call that never ran. A refused call's id can be reused immediately.
  conclude(turn, endingWithoutRun(turn, id, status, outcome), { id, status, result });
  if (metadata.hasClaims === true) releaseLimits(turn, id, metadata, "failure");
  if (holdsKey(status)) releaseLock(turn, serviceInstanceKeyOf(metadata.target));
  reportEndToGroup(turn, id, metadata, { result, hasRun: false });
}

/**
 * Returns whether a limit or a call group refused the invocation. Only calls of a group store a
 * flag for that. Any other call counts as refused if a limit applied to it and it failed without
 * running.
 */
export function wasRefused({ metadata, runningAtMs, result }: CompletedStatus): boolean {
  const byLimit = metadata.hasClaims === true && runningAtMs === 0 && result.kind === "failure";
  return metadata.flow?.group?.isRefused ?? byLimit;
}

/**
 * Returns whether a request with the key of an ended call is a new try. That holds after a refusal,
 * unless an operator has run the call again: its work may then be done, by that run or before it.
 */
export function leavesKeyFree(id: InvocationId, status: CompletedStatus): boolean {
  const { restartedFrom, supersededBy } = status.metadata;
  return wasRefused(status) && restartedFrom !== id && supersededBy === undefined;
}

function conclude(turn: Turn, ending: InvocationEnding, announced: EndedInvocation = ending): void {
  const { id, status, result, wasCancelled, isRefused } = ending;
  const { metadata, sinks } = status;
  turn.ends?.push({ target: metadata.target, result, wasCancelled, isRefused });
  // Detach the invocation from its streams before callers get the result, since a caller may then
  // open its own writer on the same stream.
  if (metadata.streams !== undefined) detachFromStreams(turn, { id, metadata });
  appendCompletionToFeed(turn, id, metadata, result);
  sendEndEvents(turn, announced);
  respondToAllSinks(turn, sinks, { invocationId: id, target: metadata.target, result, isRefused });
  dropSleeps(turn, id, metadata.incarnation, ending.journal);

  if (metadata.retention.completionMs > 0) retainCompleted(turn, ending);
  else forget(turn, ending);
}

/**
 * Keeps the result and the journal for their retention periods, counted from the time of the
 * current log record.
 */
export function retainCompleted(turn: Turn, ending: InvocationEnding): void {
  const { id, status, journal, pin, result, wasCancelled } = ending;
  const { metadata } = status;
  const keepsJournal = metadata.retention.journalMs > 0 && journal.length > 0;
  if (!keepsJournal) deleteJournal(turn, id, journal);
  turn.state.invocations.put(id, {
    kind: "completed",
    metadata,
    modifiedAtMs: turn.nowMs,
    completedAtMs: turn.nowMs,
    result,
    pin,
    journalLength: keepsJournal ? journal.length : 0,
    journalBytes: keepsJournal ? journal.bytes : undefined,
    commandCount: keepsJournal ? journal.commandCount : 0,
    eventCount: keepsJournal ? journal.eventCount : 0,
    inboxedAtMs: status.inboxedAtMs,
    runningAtMs: status.runningAtMs,
    wasCancelled,
  });
  const { completionMs, journalMs } = metadata.retention;
  if (keepsJournal && journalMs < completionMs) {
    const timeMs = turn.nowMs + journalMs;
    turn.state.timers.add({ kind: "journal", timeMs, invocationId: id });
  }
  const timeMs = turn.nowMs + completionMs;
  turn.state.timers.add({ kind: "completion", timeMs, invocationId: id });
}

function forget(turn: Turn, { id, status, journal, result }: InvocationEnding): void {
  deleteJournal(turn, id, journal);
  turn.state.invocations.delete(id, result);
  rememberEndedRequest(turn, id, { submission: status.metadata.submission, result });
  if (isWorkflowRun(status.metadata.target)) clearInstance(turn, id, status.metadata.target);
}

/**
 * Ends an invocation that never ran. As in Restate, nothing is retained, except the result of a
 * call in a debounce, batch or singleton. Without that result, the retry of a call that a newer
 * call has replaced would replace the newer call in turn.
 */
export function completeUnstarted(
  turn: Turn,
  id: InvocationId,
  status: ScheduledStatus | InboxedStatus,
  result: InvocationResult,
  isRefused = false,
): void {
  const { metadata, sinks } = status;
  assert(status.kind === "scheduled" || !hasRunBefore(status), "it never ran");
  if (alwaysRetainsResult(turn, id, metadata)) {
    keepUnstarted(turn, id, status, { result, isRefused: false });
    return;
  }
  if (metadata.isExpiry === true) expireAfterHandler(turn, metadata, false);
  // Even a call that never ran may hold stream writers: an invocation that was restarted as
  // new inherits those of the original's journal.
  if (metadata.streams !== undefined) detachFromStreams(turn, { id, metadata });
  appendCompletionToFeed(turn, id, metadata, result);
  turn.ends?.push({ target: metadata.target, result, wasCancelled: undefined, isRefused });
  sendEndEvents(turn, { id, status, result });
  leaveQueue(turn, id, status);
  // Even a call that never ran may hold permits: a restarted invocation inherits those of the
  // original's journal, and holds them while it waits for its group or its key.
  if (metadata.hasClaims === true) releaseLimits(turn, id, metadata, "failure");
  if (holdsKey(status)) {
    turn.state.invocations.delete(id, result);
    releaseLock(turn, serviceInstanceKeyOf(metadata.target));
  }
  const resumed = status.kind === "inboxed" ? status.resumed : undefined;
  turn.state.journals.delete(id, resumed?.journal.length ?? 1);
  turn.state.invocations.delete(id, result);
  rememberEndedRequest(turn, id, { submission: metadata.submission, result });
  respondToAllSinks(turn, sinks, { invocationId: id, target: metadata.target, result, isRefused });
  reportEndToGroup(turn, id, metadata, { result, hasRun: false });
}

/**
 * Returns whether a call retains its result however it ends, even without a start. That holds for
 * the calls of a debounce, batch or singleton, once the cluster's format allows `waits`. It also
 * holds for a rerun under the same id, which has the only copy of its input and steps.
 */
export function alwaysRetainsResult(
  turn: Turn,
  id: InvocationId,
  { flow, restartedFrom }: InvocationMetadata,
): boolean {
  return restartedFrom === id || (flow?.group !== undefined && hasWaitsFeature(turn.state));
}

/** Takes an invocation out of the queue or the timers in which it waits for its start. */
function leaveQueue(turn: Turn, id: InvocationId, status: ScheduledStatus | InboxedStatus): void {
  const { metadata } = status;
  if (status.kind === "scheduled") {
    const timeMs = metadata.executionTimeMs as number;
    turn.state.timers.remove({ kind: "start", timeMs, invocationId: id });
  } else if (status.queue.kind === "inbox") {
    turn.state.objects.removeInboxItem(
      serviceInstanceKeyOf(metadata.target),
      status.queue.sequence,
    );
  } else if (status.queue.kind === "limit") {
    leaveLimitQueue(turn, id, status);
  } else {
    uncountGroupedCall(turn, metadata);
  }
}

/**
 * Returns whether a waiting call holds its key's lock, which it takes before it waits for a limit.
 */
function holdsKey(status: ScheduledStatus | InboxedStatus): boolean {
  const isAtLimit = status.kind === "inboxed" && status.queue.kind === "limit";
  return isAtLimit && isExclusive(status.metadata.target);
}

/** Removes a completed invocation and everything kept with it. */
export function purgeInvocation(turn: Turn, id: InvocationId, status: CompletedStatus): void {
  purgeResult(turn, id, status);
  const { target } = status.metadata;
  if (isWorkflowRun(target)) clearInstance(turn, id, target);
}

/** Removes a completed invocation. The state and the promises of a workflow stay. */
export function purgeResult(turn: Turn, id: InvocationId, status: CompletedStatus): void {
  const { metadata, completedAtMs, result } = status;
  if (status.journalLength > 0) deleteStoredJournal(turn, id, status);
  turn.state.invocations.delete(id);
  // If the invocation ended recently, its client may still retry the request, so keep the result
  // for that retry. After `REPLY_RETENTION_MS`, no retry is expected.
  const mayBeRepeated = completedAtMs + REPLY_RETENTION_MS > turn.nowMs;
  if (mayBeRepeated) rememberEndedRequest(turn, id, { submission: metadata.submission, result });
  const { completionMs, journalMs } = metadata.retention;
  const completionTimeMs = completedAtMs + completionMs;
  turn.state.timers.remove({ kind: "completion", timeMs: completionTimeMs, invocationId: id });
  const journalTimeMs = completedAtMs + journalMs;
  turn.state.timers.remove({ kind: "journal", timeMs: journalTimeMs, invocationId: id });
}

/** Removes the journal of a completed invocation; its result stays. */
export function purgeJournal(turn: Turn, id: InvocationId, status: CompletedStatus): void {
  if (status.journalLength === 0) return;
  deleteStoredJournal(turn, id, status);
  const timeMs = status.completedAtMs + status.metadata.retention.journalMs;
  turn.state.timers.remove({ kind: "journal", timeMs, invocationId: id });
  const noJournal = { journalLength: 0, journalBytes: undefined, commandCount: 0, eventCount: 0 };
  turn.state.invocations.put(id, { ...status, ...noJournal });
}

function deleteStoredJournal(
  turn: Turn,
  id: InvocationId,
  { journalLength: length, eventCount }: CompletedStatus,
): void {
  deleteJournal(turn, id, { length, eventCount });
}

function deleteJournal(
  turn: Turn,
  id: InvocationId,
  { length, eventCount }: Pick<JournalPosition, "length" | "eventCount">,
): void {
  turn.state.journals.delete(id, length);
  turn.state.journals.deleteEvents(id, eventCount);
}

/**
 * Clears the state and promises of a workflow. Callers that still wait for a promise get no result.
 */
function clearInstance(turn: Turn, id: InvocationId, target: InvocationTarget): void {
  clearWorkflowState(turn, id, target);
  clearPromises(turn, id, serviceInstanceKeyOf(target));
}

export function clearWorkflowState(turn: Turn, id: InvocationId, target: InvocationTarget): void {
  const instance = serviceInstanceKeyOf(target);
  const tended = beforeStateChange(turn, target.service, instance);
  turn.state.objects.clearState(instance);
  if (tended !== undefined) afterStateChange(turn, tended);
  appendFeedChange(turn, target.service, {
    kind: "clear-all",
    instance,
    cause: "purge",
    invocationId: id,
  });
}

/**
 * Removes all promises of a workflow.
 *
 * @param id the id of the workflow's run, which need not exist
 */
export function clearPromises(turn: Turn, id: InvocationId, instance: string): void {
  // Tables are unordered. Sort, so that the messages get the same numbers on every replica.
  const promises = [...turn.state.objects.promises(instance)];
  promises.sort(([left], [right]) => compareCodePoints(left, right));
  for (const [, { listenerPage: page }] of promises) {
    if (page !== undefined) dropSinkPageLater(turn, id, page);
  }
  turn.state.objects.clearPromises(instance);
}
