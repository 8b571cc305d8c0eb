import { assertNever } from "#base/assert";
import {
  type AttemptEvent,
  type AttemptFailure,
  COMMAND_TYPES,
  type DeploymentPin,
  type InvocationId,
  type InvokedStatus,
  NOTIFICATION_TYPES,
  type StoredRetry,
} from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { completeInvocation } from "../completion.ts";
import { startOnFailure } from "../entries/call.ts";
import { applyJournalCommand } from "../entries/journal-command.ts";
import { releaseLimits } from "../flow-control/admission.ts";
import {
  applyAnnouncedStep,
  applyFailedAttemptToLimits,
  applyPausedAttemptToLimits,
  applyRetryLimitRequest,
} from "../flow-control/attempts.ts";
import { enforceRefusal } from "../flow-control/refused-retries.ts";
import { reportStepEnd, reportTicketStarts } from "../flow-control/returns.ts";
import { isolatesFailures, sparesSends } from "../flow-control/wait-rule.ts";
import { mustKillReplaced } from "../groups/replacement.ts";
import { JournalDraft } from "../journal-draft.ts";
import { reply } from "../messages.ts";
import { resumeStartedInvocation } from "../notifications.ts";
import { completeWithOutput, endedByCancel } from "../output.ts";
import { isFutureResolved } from "../resolve-future.ts";
import type { Turn } from "../turn.ts";
import { endProvidersDelay } from "./cancel-invocation.ts";
import { kill } from "./kill-invocation.ts";
import { pauseWithJournalEvent } from "./pause-invocation.ts";

/**
 * The working state of a running invocation, while the attempt events of one log record are applied
 * to it.
 */
interface Progress {
  readonly id: InvocationId;
  status: InvokedStatus;
  readonly draft: JournalDraft;
  pin: DeploymentPin | undefined;
  retry: StoredRetry | undefined;
}

/**
 * Applies the events that the invoker reports for an attempt. Events of a superseded attempt are
 * dropped: its token differs from the one with which the invocation was last handed over.
 *
 * Several leaders may hold one token in turn. The present leader's reports always count, and the
 * first of them shuts out all earlier leaders. Until then, the leader whose report came last may
 * forward more. Each counts once, and gets the reply `done`, or `not-found` if it comes too late.
 */
export function applyAttemptEvent(turn: Turn, command: CommandOf<"attempt-event">): void {
  const { invocationId: id, token, events, requestId } = command;
  const status = turn.state.invocations.get(id);
  if (status?.kind !== "invoked" || status.token !== token) {
    reply(turn, requestId, { kind: "not-found" });
    return;
  }
  // A report without a number shuts out earlier leaders too, if one of theirs had a number.
  const { leadership = status.leadership && turn.logIndex, sequence } = command;
  if (requestId !== undefined) {
    const isCurrent = (status.leadership ?? leadership) === leadership;
    reply(turn, requestId, { kind: isCurrent ? "done" : "not-found" });
    if (!isCurrent || (sequence ?? 0) <= (status.sequence ?? 0)) return;
  } else if (leadership !== status.leadership && token < (leadership ?? 0)) {
    turn.effects.push({ kind: "fenced", invocationId: id });
  }

  const draft = new JournalDraft(turn, { id, token }, status);
  const progress: Progress = { id, status, draft, pin: status.pin, retry: status.retry };
  const firstEffect = turn.effects.length;
  for (const event of events) {
    if (applyEvent(turn, progress, event) === "goes-on") continue;
    // The present leader may be about to start an attempt. It drops that first.
    if (requestId !== undefined)
      turn.effects.splice(firstEffect, 0, { kind: "abort", invocationId: id });
    return;
  }
  if (requestId !== undefined && progress.retry?.isQueued === true)
    turn.effects.push({ kind: "abort", invocationId: id });
  const { metadata, sinks, inboxedAtMs, runningAtMs } = progress.status;
  const hasMissedCancel =
    status.isNewlyCancelled === true && events.some(({ kind }) => kind === "fail-attempt");
  turn.state.invocations.put(id, {
    kind: "invoked",
    metadata,
    sinks,
    // A fence changes nothing that people see.
    modifiedAtMs: sequence !== undefined && events.length === 0 ? status.modifiedAtMs : turn.nowMs,
    journal: draft.position(),
    pin: progress.pin,
    inboxedAtMs,
    runningAtMs,
    token,
    isPausing: status.isPausing,
    isNewlyCancelled: hasMissedCancel ? undefined : status.isNewlyCancelled,
    retry: progress.retry,
    leadership,
    sequence,
  });
  if (hasMissedCancel) endProvidersDelay(turn, id);
}

function applyEvent(
  turn: Turn,
  progress: Progress,
  event: AttemptEvent,
): "goes-on" | "left-invoker" {
  const { id, draft } = progress;
  if (event.kind === "pause") applyPausedAttemptToLimits(turn, progress, event);
  if (progress.status.isPausing === true && endsAttempt(event)) {
    pauseInstead(turn, progress, event);
    return "left-invoker";
  }
  if (progress.status.metadata.seat !== undefined && killsReplaced(turn, progress, event)) {
    return "left-invoker";
  }
  switch (event.kind) {
    case "pin": {
      const { deploymentId, protocolVersion, libraryOrder } = event;
      progress.pin ??= { deploymentId, protocolVersion };
      if (libraryOrder !== undefined) progress.pin = { ...progress.pin, libraryOrder };
      return "goes-on";
    }
    case "command": {
      noteEntry(progress);
      const commandIndex = draft.appendCommand(event.type, event.body);
      applyJournalCommand(turn, progress, event.command);
      if (event.type === COMMAND_TYPES.run) applyAnnouncedStep(turn, progress);
      if (event.requiresAck) {
        const { token } = progress.status;
        turn.effects.push({ kind: "acknowledge-command", invocationId: id, token, commandIndex });
      }
      return "goes-on";
    }
    case "run-completion": {
      const { completionId, result, ackOnly } = event;
      noteEntry(progress);
      const ack = ackOnly ? "short" : "full";
      draft.appendCompletion(NOTIFICATION_TYPES.run, completionId, result, ack);
      if (progress.status.metadata.hasClaims === true) reportStepEnd(turn, id, event.rejection);
      return "goes-on";
    }
    case "fail-attempt": {
      draft.appendErrorEvent(event.cause, event.isOwnEvent === true);
      if (event.retry !== undefined) progress.retry = { ...event.retry, cause: event.cause };
      const limits = applyFailedAttemptToLimits(turn, progress, event);
      if (limits !== undefined) enforceRefusal(turn, id, { ...event, limits });
      if (event.retry?.isQueued === true) return "goes-on";
      const { token } = progress.status;
      turn.effects.push({ kind: "attempt-failure-recorded", invocationId: id, token });
      return "goes-on";
    }
    case "started":
      if (progress.status.metadata.hasClaims === true) reportTicketStarts(turn, id, event.upTo);
      return "goes-on";
    case "ask-limits":
      // A forwarded failure has overtaken this request. A call in the table holds no slot.
      if (progress.retry?.isQueued !== true) applyRetryLimitRequest(turn, progress, event);
      return "goes-on";
    case "suspend":
      suspend(turn, progress, event);
      return "left-invoker";
    case "pause":
      pause(turn, progress, event);
      return "left-invoker";
    case "end":
      completeWithOutput(turn, { id, status: current(progress) }, event);
      return "left-invoker";
    case "fail": {
      const { status, pin } = progress;
      const result = { kind: "failure", failure: event.failure } as const;
      const wasCancelled = endedByCancel(turn, id, { result, ...event });
      if (event.onFailure !== undefined) startOnFailure(turn, progress, event.onFailure);
      completeInvocation(turn, {
        id,
        status,
        journal: draft.position(),
        pin,
        result,
        wasCancelled,
      });
      return "left-invoker";
    }
    default:
      return assertNever(event);
  }
}

/** An attempt that adds to the journal has got past the last failure. */
function noteEntry(progress: Progress): void {
  if (progress.retry?.dueAtMs === undefined) return;
  const over = {
    dueAtMs: undefined,
    watchedUntilMs: undefined,
    awaitsSuccess: undefined,
    cause: undefined,
    skipped: undefined,
    suspicion: undefined,
    ownFailures: undefined,
    isQueued: false,
  };
  progress.retry = { ...progress.retry, failuresSinceEntry: 0, lostCount: undefined, ...over };
}

/**
 * If a newer call of a singleton has replaced this invocation, kills the invocation when it keeps
 * failing or would pause, since the newer call is waiting for it to end. Returns true if it was
 * killed.
 */
function killsReplaced(turn: Turn, progress: Progress, event: AttemptEvent): boolean {
  if (event.kind !== "fail-attempt" && event.kind !== "pause") return false;
  if (!mustKillReplaced(turn, current(progress), event)) return false;
  if (event.cause !== undefined) progress.draft.appendErrorEvent(event.cause, true);
  applyLastFailure(turn, progress, event);
  turn.state.invocations.put(progress.id, current(progress));
  kill(turn, progress.id, { requestId: undefined, sparesSends: sparesSends(turn.state) });
  return true;
}

/** The limits have to hear of a refusal even if no retry follows it. */
function applyLastFailure(turn: Turn, progress: Progress, event: AttemptEvent): void {
  if (event.kind === "fail-attempt" && isolatesFailures(turn.state))
    applyFailedAttemptToLimits(turn, progress, event);
}

function pause(
  turn: Turn,
  progress: Progress,
  event: AttemptEvent & { readonly kind: "pause" },
): void {
  const { id, draft } = progress;
  const status = current(progress);
  if (event.isAskedFor !== true) {
    pauseWithJournalEvent(turn, { status, draft, cause: event.cause });
    return;
  }
  // The attempt stopped because an operator requested a pause, but the invocation has since been
  // resumed or cancelled. Start a new attempt instead of pausing.
  releaseLimits(turn, id, status.metadata, "halted");
  resumeStartedInvocation(turn, id, status);
}

const LAST_EVENTS = ["fail-attempt", "suspend", "pause", "end", "fail"] as const;

type LastEvent = Extract<AttemptEvent, { readonly kind: (typeof LAST_EVENTS)[number] }>;

function endsAttempt(event: AttemptEvent): event is LastEvent {
  return LAST_EVENTS.some((kind) => kind === event.kind);
}

/**
 * Pauses the invocation as an operator has requested, however the attempt ended. If the handler has
 * finished, callers get the result only when the invocation is resumed.
 */
function pauseInstead(turn: Turn, progress: Progress, event: LastEvent): void {
  const { id, draft } = progress;
  if (event.kind === "fail-attempt") draft.appendErrorEvent(event.cause, event.isOwnEvent === true);
  applyLastFailure(turn, progress, event);
  const status = current(progress);
  pauseWithJournalEvent(turn, {
    status,
    draft,
    cause: reasonOf(event),
    hasEnded: event.kind === "end",
  });
  // Tell the invoker to drop the paused invocation, or it would retry the failed attempt.
  turn.effects.push({ kind: "abort", invocationId: id });
}

/**
 * Returns the failure to record with an operator's pause: the one with which the attempt would have
 * paused or failed the invocation anyway, if any.
 */
function reasonOf(event: LastEvent): AttemptFailure | undefined {
  if (event.kind === "pause") return event.cause;
  if (event.kind !== "fail") return undefined;
  return {
    failure: event.failure,
    documentedCode: undefined,
    relatedCommandIndex: undefined,
    relatedCommandName: undefined,
    relatedCommandType: undefined,
  };
}

function current({ status, draft, pin }: Progress): InvokedStatus {
  return { ...status, journal: draft.position(), pin };
}

function suspend(
  turn: Turn,
  progress: Progress,
  event: AttemptEvent & { readonly kind: "suspend" },
): void {
  const { id, draft } = progress;
  const { future: awaiting, recordEvent, earlierRaces } = event;
  const { metadata, sinks } = progress.status;
  if (isFutureResolved(awaiting, turn.state.journals.index(id).notifications)) {
    // The awaited result has already arrived, so resume without suspending.
    releaseLimits(turn, id, metadata, "suspended");
    resumeStartedInvocation(turn, id, current(progress));
    return;
  }
  if (recordEvent)
    draft.appendEvent({ kind: "suspended", awaiting, ...(earlierRaces && { earlierRaces }) });
  const { pin, inboxedAtMs, runningAtMs } = current(progress);
  turn.state.invocations.put(id, {
    kind: "suspended",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    journal: draft.position(),
    pin,
    inboxedAtMs,
    runningAtMs,
    awaiting,
  });
  releaseLimits(turn, id, metadata, "suspended");
}
