import {
  CANCEL_SIGNAL,
  type InvocationId,
  type InvocationStatus,
  type NotificationResult,
  type SignalId,
  type StartedInvocationFields,
} from "#core/model/index";
import type { SleepTimer } from "./command.ts";
import type { StartedStatus } from "./completion.ts";
import { hasRunBefore, type ResumedInboxedStatus, startOrWait } from "./flow-control/admission.ts";
import { JournalDraft } from "./journal-draft.ts";
import { signalKey } from "./notification-head.ts";
import { listSleep } from "./open-sleeps.ts";
import { completeWithOutput } from "./output.ts";
import type { NotificationKey } from "./partition-state.ts";
import { isFutureResolved } from "./resolve-future.ts";
import type { Turn } from "./turn.ts";

/** A notification for an invocation that may have ended already. */
export type Notification =
  | {
      readonly kind: "completion";
      readonly type: number;
      readonly completionId: number;
      readonly result: NotificationResult;
      /**
       * The log index at which the invocation that requested the result was accepted, or 0 if
       * unknown. It tells apart invocations that reuse an id.
       */
      readonly incarnation: number;
    }
  | { readonly kind: "signal"; readonly signal: SignalId; readonly result: NotificationResult };

/**
 * Appends a notification to a journal, and resumes the invocation if it was waiting for that.
 *
 *   free, scheduled, inboxed, completed -> dropped
 *   invoked                             -> appended and sent to the running attempt; the cancel
 *                                          signal withdraws a pause that waits for a step
 *   suspended                           -> appended, resumed if the awaited future is resolved
 *   paused                              -> appended; resumed only by the cancel signal
 *
 * A completion that an earlier run with this id requested is dropped too. For the answer
 * to an awakeable, the caller checks `isForOtherRun`.
 *
 * @returns false if it was dropped
 */
export function appendNotification(
  turn: Turn,
  id: InvocationId,
  notification: Notification,
): boolean {
  const status = turn.state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return false;
  if (isOfEarlierRun(notification, status)) return false;
  const started = startedFieldsOf(status);
  const token = status.kind === "invoked" ? status.token : undefined;
  const draft = new JournalDraft(turn, { id, token }, started);
  if (notification.kind === "signal") {
    draft.appendSignal(notification.signal, notification.result);
  } else {
    const { type, completionId, result } = notification;
    if (draft.appendCompletion(type, completionId, result) === undefined) return false;
  }
  const key =
    notification.kind === "signal" ? signalKey(notification.signal) : notification.completionId;
  settle(turn, id, status, { draft, key });
  return true;
}

/**
 * Returns true if an earlier run with this id requested the completion. Its completion ids mean
 * something else in the current run.
 */
function isOfEarlierRun(notification: Notification, { metadata }: InvocationStatus): boolean {
  if (notification.kind === "signal" || notification.incarnation === 0) return false;
  return notification.incarnation !== metadata.incarnation;
}

/** True if notifications are appended to the journal in this status. */
export function takesNotifications(
  status: InvocationStatus,
): status is StartedStatus | ResumedInboxedStatus {
  if (status.kind === "inboxed") return hasRunBefore(status);
  return status.kind !== "scheduled" && status.kind !== "completed";
}

/**
 * Returns the journal position, pinned deployment and timestamps of an invocation that has started,
 * even if it is back in a queue.
 */
export function startedFieldsOf(
  status: StartedStatus | ResumedInboxedStatus,
): StartedInvocationFields {
  return status.kind === "inboxed" ? status.resumed : status;
}

/** Lists a sleep whose timer no attempt has just set, so that it ends with its invocation. */
export function listOpenSleep(turn: Turn, timer: SleepTimer): void {
  const status = turn.state.invocations.get(timer.invocationId);
  if (status?.metadata.incarnation !== timer.incarnation || !takesNotifications(status)) return;
  const before = startedFieldsOf(status).journal;
  const list = listSleep(turn, before, timer);
  if (list === before) return;
  const journal = { ...before, ...list };
  const changed =
    status.kind === "inboxed" ? { resumed: { ...status.resumed, journal } } : { journal };
  turn.state.invocations.put(timer.invocationId, { ...status, ...changed });
}

function settle(
  turn: Turn,
  id: InvocationId,
  status: StartedStatus | ResumedInboxedStatus,
  { draft, key }: { readonly draft: JournalDraft; readonly key: NotificationKey },
): void {
  const journal = draft.position();
  if (status.kind === "inboxed") {
    const resumed = { ...status.resumed, journal };
    turn.state.invocations.put(id, { ...status, resumed, modifiedAtMs: turn.nowMs });
    return;
  }
  const isCancel = key === signalKey(CANCEL_SIGNAL);
  const changed: StartedStatus = {
    ...status,
    journal,
    modifiedAtMs: turn.nowMs,
    ...(isCancel && status.kind === "invoked" && { isPausing: undefined }),
  };
  const wakes =
    (changed.kind === "paused" && isCancel) ||
    (changed.kind === "suspended" &&
      isFutureResolved(changed.awaiting, turn.state.journals.index(id).notifications, key));
  if (wakes) resumeStartedInvocation(turn, id, changed);
  else turn.state.invocations.put(id, changed);
}

/**
 * Hands a suspended or paused invocation back to the invoker, with a fresh retry budget; ends it if
 * its handler has finished.
 */
export function resumeStartedInvocation(turn: Turn, id: InvocationId, status: StartedStatus): void {
  if (status.kind === "paused" && status.hasEnded === true) {
    completeWithOutput(turn, { id, status }, { notesCancel: true });
    return;
  }
  const { metadata, sinks, journal, pin, inboxedAtMs, runningAtMs } = status;
  startOrWait(turn, {
    id,
    metadata,
    sinks,
    resumed: { journal, pin, inboxedAtMs, runningAtMs },
    inboxedAtMs,
  });
}
