import { assertNever } from "#base/assert";
import type { AttemptFailure, InvocationId, InvokedStatus } from "#core/model/index";
import type { CommandOf } from "../command.ts";
import type { StartedStatus } from "../completion.ts";
import { sendPauseEvents } from "../event-rules.ts";
import {
  hasRunBefore,
  leaveLimitQueue,
  type ResumedInboxedStatus,
  releaseLimits,
} from "../flow-control/admission.ts";
import { refundsPauses } from "../flow-control/wait-rule.ts";
import { JournalDraft } from "../journal-draft.ts";
import { reply } from "../messages.ts";
import type { PartitionReply } from "../partition-reply.ts";
import type { Turn } from "../turn.ts";

const NOT_RUNNING: PartitionReply = { kind: "refused", reason: { kind: "not-running" } };

/** Stops an invocation until an operator resumes it. It keeps its lock, but frees its slots. */
export function applyPauseInvocation(turn: Turn, command: CommandOf<"pause-invocation">): void {
  reply(turn, command.requestId, pause(turn, command));
}

/**
 * Pauses an invocation, depending on its status:
 *
 *   invoked, `afterStep`                 -> (same)  paused when its attempt ends
 *   invoked, suspended                   -> paused  the running attempt is aborted
 *   inboxed, has run before              -> paused  it leaves its limit's queue (format 8)
 *   paused                               -> (same)  already paused
 *   scheduled, inboxed, completed, free  -> (same)  refused
 */
function pause(
  turn: Turn,
  { invocationId: id, afterStep }: CommandOf<"pause-invocation">,
): PartitionReply {
  const status = turn.state.invocations.get(id);
  if (status === undefined) return { kind: "not-found" };
  switch (status.kind) {
    case "invoked":
    case "suspended": {
      const mayRun = status.kind === "invoked" && status.retry?.isQueued !== true;
      if (mayRun && (afterStep === true || status.isPausing === true)) {
        pauseAfterStep(turn, id, status);
        return { kind: "accepted" };
      }
      const draft = new JournalDraft(turn, { id, token: undefined }, status);
      pauseWithJournalEvent(turn, { status, draft, cause: undefined });
      turn.effects.push({ kind: "abort", invocationId: id });
      return { kind: "accepted" };
    }
    case "paused":
      return { kind: "done" };
    case "inboxed": {
      if (!hasRunBefore(status) || !refundsPauses(turn.state)) return NOT_RUNNING;
      const paused = leaveQueueAsPaused(turn, id, status);
      const draft = new JournalDraft(turn, { id, token: undefined }, paused);
      pauseWithJournalEvent(turn, { status: paused, draft, cause: undefined });
      return { kind: "accepted" };
    }
    case "scheduled":
    case "completed":
      return NOT_RUNNING;
    default:
      return assertNever(status);
  }
}

/** Takes a started invocation out of its limit's queue. The caller stores the returned status. */
export function leaveQueueAsPaused(
  turn: Turn,
  id: InvocationId,
  status: ResumedInboxedStatus,
): StartedStatus {
  leaveLimitQueue(turn, id, status);
  const { metadata, sinks, modifiedAtMs, resumed } = status;
  return { kind: "paused", metadata, sinks, modifiedAtMs, ...resumed };
}

function pauseAfterStep(turn: Turn, id: InvocationId, status: InvokedStatus): void {
  if (status.isPausing === true) return;
  turn.state.invocations.put(id, { ...status, modifiedAtMs: turn.nowMs, isPausing: true });
  turn.effects.push({ kind: "end-after-step", invocationId: id, token: status.token });
}

/** Pauses a started invocation, and records the cause as a journal event. */
export function pauseWithJournalEvent(
  turn: Turn,
  {
    status,
    draft,
    cause,
    hasEnded = false,
  }: {
    readonly status: StartedStatus;
    readonly draft: JournalDraft;
    readonly cause: AttemptFailure | undefined;
    readonly hasEnded?: boolean;
  },
): void {
  draft.appendEvent({ kind: "paused", cause });
  pauseWithoutJournalEvent(turn, draft.id, { ...status, journal: draft.position() }, hasEnded);
  sendPauseEvents(turn, { id: draft.id, status }, cause?.failure);
}

/** Pauses a started invocation without recording a journal event. */
export function pauseWithoutJournalEvent(
  turn: Turn,
  id: InvocationId,
  status: StartedStatus,
  hasEnded = false,
): void {
  const { metadata, sinks, journal, pin, inboxedAtMs, runningAtMs } = status;
  turn.state.invocations.put(id, {
    kind: "paused",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    journal,
    pin,
    inboxedAtMs,
    runningAtMs,
    hasEnded: hasEnded || undefined,
  });
  if (status.kind === "invoked" || metadata.hasClaims === true)
    releaseLimits(turn, id, metadata, "halted");
}
