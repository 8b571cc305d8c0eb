import { assertNever } from "#base/assert";
import {
  COMMAND_TYPES,
  type DeploymentPin,
  type InvocationId,
  NOTIFICATION_TYPES,
  resultCompletionIdOf,
} from "#core/model/index";
import type { CommandOf, OperatorStepResult, PinChange } from "../command.ts";
import type { StartedStatus } from "../completion.ts";
import { hasRunBefore, releaseLimits } from "../flow-control/admission.ts";
import { refundsPauses } from "../flow-control/wait-rule.ts";
import { JournalDraft } from "../journal-draft.ts";
import { reply } from "../messages.ts";
import { resumeStartedInvocation } from "../notifications.ts";
import type { PartitionReply } from "../partition-reply.ts";
import { retryNow } from "../retries.ts";
import type { Turn } from "../turn.ts";

const NOT_STARTED: PartitionReply = { kind: "refused", reason: { kind: "not-started" } };

/** Hands a paused or suspended invocation back to the invoker, perhaps on another deployment. */
export function applyResumeInvocation(turn: Turn, command: CommandOf<"resume-invocation">): void {
  reply(turn, command.requestId, resumeByOperator(turn, command));
}

/**
 * Resumes an invocation, depending on its status:
 *
 *   paused, suspended   -> invoked  with a fresh retry budget
 *   invoked, pausing    -> (same)   the pause is withdrawn; it continues after the running step
 *   invoked             -> (same)   a pending retry starts immediately
 *   inboxed, has run    -> (same)   it keeps its place, perhaps for another deployment (format 8)
 *   scheduled, inboxed  -> (same)   refused: it has not started
 *   completed, free     -> (same)   refused
 */
function resumeByOperator(turn: Turn, command: CommandOf<"resume-invocation">): PartitionReply {
  const { invocationId: id, pinChange, given } = command;
  const status = turn.state.invocations.get(id);
  if (status === undefined) return { kind: "not-found" };
  if (given !== undefined && "journal" in status) {
    const pin = pinAfterChange(status.pin, pinChange);
    if ("refusal" in pin) return pin.refusal;
    return resumeWithResult(turn, id, { ...status, pin: pin.pin }, given);
  }
  switch (status.kind) {
    case "paused":
    case "suspended": {
      const pin = pinAfterChange(status.pin, pinChange);
      if ("refusal" in pin) return pin.refusal;
      resumeStartedInvocation(turn, id, { ...status, pin: pin.pin });
      return { kind: "done" };
    }
    case "invoked":
      if (status.isPausing === true) {
        const pin = pinAfterChange(status.pin, pinChange);
        if ("refusal" in pin) return pin.refusal;
        const { nowMs: modifiedAtMs } = turn;
        turn.state.invocations.put(id, {
          ...status,
          pin: pin.pin,
          modifiedAtMs,
          isPausing: undefined,
        });
        // The invoker then sends the handler what it has withheld for the pause. A moved call gets
        // none of it, or its old deployment would start more steps.
        const isMoved = pin.pin?.deploymentId !== status.pin?.deploymentId;
        if (!isMoved) turn.effects.push({ kind: "retry-now", invocationId: id });
        return { kind: "done" };
      }
      if (pinChange.kind === "move") {
        return { kind: "refused", reason: { kind: "deployment-not-changeable" } };
      }
      retryNow(turn, id, status);
      return { kind: "done" };
    case "inboxed": {
      if (!hasRunBefore(status) || !refundsPauses(turn.state) || given) return NOT_STARTED;
      const pin = pinAfterChange(status.resumed.pin, pinChange);
      if ("refusal" in pin) return pin.refusal;
      const resumed = { ...status.resumed, pin: pin.pin };
      turn.state.invocations.put(id, { ...status, resumed, modifiedAtMs: turn.nowMs });
      return { kind: "done" };
    }
    case "scheduled":
      return NOT_STARTED;
    case "completed":
      return { kind: "already-completed" };
    default:
      return assertNever(status);
  }
}

/**
 * Records an operator's result for an unfinished `run` step, and starts a new attempt. A running
 * attempt is aborted, since it does not expect that result. That also lets the invocation move to
 * another deployment.
 */
function resumeWithResult(
  turn: Turn,
  id: InvocationId,
  status: StartedStatus,
  { index, result }: OperatorStepResult,
): PartitionReply {
  const step = turn.state.journals.index(id).entry(index);
  const draft = new JournalDraft(turn, { id, token: undefined }, status);
  const isRecorded =
    step?.type === COMMAND_TYPES.run &&
    draft.appendCompletion(NOTIFICATION_TYPES.run, resultCompletionIdOf(step.body), result) !==
      undefined;
  if (!isRecorded) return { kind: "refused", reason: { kind: "index-out-of-range" } };
  if (status.kind === "invoked") {
    turn.effects.push({ kind: "abort", invocationId: id });
    releaseLimits(turn, id, status.metadata, "halted");
  }
  resumeStartedInvocation(turn, id, { ...status, journal: draft.position() });
  return { kind: "done" };
}

/** Returns the pin after a change, or a refusal. Only its deployment can change. */
export function pinAfterChange(
  pin: DeploymentPin | undefined,
  change: PinChange,
): { readonly pin: DeploymentPin | undefined } | { readonly refusal: PartitionReply } {
  if (change.kind === "keep") return { pin };
  if (change.kind === "unpin") return { pin: undefined };
  if (pin === undefined) {
    if (change.lenient) return { pin };
    return { refusal: { kind: "refused", reason: { kind: "deployment-not-changeable" } } };
  }
  const { protocolVersion: version } = pin;
  const { minProtocolVersion: min, maxProtocolVersion: max, deploymentId } = change;
  if (version < min || version > max) {
    const range = `[${min}, ${max}]`;
    const kind = "protocol-version-unsupported";
    return { refusal: { kind: "refused", reason: { kind, version, deploymentId, range } } };
  }
  return { pin: { ...pin, deploymentId } };
}
