import { assertNever } from "#base/assert";
import type { ErrorCode } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import type { OperationRefusal, PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { AdminError } from "./admin-error.ts";

export type InvocationOperationRequest = Extract<
  PartitionRequest,
  {
    readonly kind:
      | "cancel-invocation"
      | "kill-invocation"
      | "pause-invocation"
      | "resume-invocation"
      | "restart-invocation"
      | "purge-invocation"
      | "purge-journal";
  }
>;

export type InvocationOperationOutcome =
  | { readonly kind: "done" }
  | { readonly kind: "accepted" }
  | { readonly kind: "restarted"; readonly newInvocationId: InvocationId }
  | { readonly kind: "failed"; readonly code: ErrorCode; readonly reason: OperationFailure };

/**
 * The error message of a failed operation in two wordings: for a request on one invocation, and for
 * a batch response.
 */
interface OperationFailure {
  readonly single: string;
  readonly batch: string;
}

/** Converts a partition's reply into the outcome of an operation on an invocation. */
export function invocationOperationOutcome(
  request: InvocationOperationRequest,
  reply: PartitionReply,
): InvocationOperationOutcome {
  const { invocationId } = request;
  const subject = `The invocation '${invocationId}'`;
  switch (reply.kind) {
    case "done":
    case "accepted":
    case "restarted":
      return reply;
    case "not-found":
      return failed("INVOCATION_NOT_FOUND", {
        single: `The requested invocation '${invocationId}' does not exist`,
        batch: `Invocation '${invocationId}' not found`,
      });
    case "already-completed":
      return completedOutcome(request, subject);
    case "not-completed-yet":
    case "not-completed":
      return refused("INVOCATION_CONFLICT", `${subject} is not yet completed`);
    case "refused":
      return refusedOutcome(request, reply.reason);
    case "result":
    case "submitted":
    case "ingested":
    case "fenced":
    case "streams-written":
    case "level-changed":
    case "level-unchanged":
    case "schedule-refused":
    case "state-changed":
      throw new Error(`A partition answered ${request.kind} with "${reply.kind}"`);
    default:
      return assertNever(reply);
  }
}

/** Throws the failure of a single request; returns any other outcome. */
export function outcomeOrThrow(
  outcome: InvocationOperationOutcome,
): Exclude<InvocationOperationOutcome, { readonly kind: "failed" }> {
  if (outcome.kind !== "failed") return outcome;
  throw new AdminError(outcome.code, outcome.reason.single);
}

function completedOutcome(
  request: InvocationOperationRequest,
  subject: string,
): InvocationOperationOutcome {
  if (request.kind === "resume-invocation") {
    return refused("INVOCATION_ALREADY_COMPLETED", `${subject} is completed, cannot be resumed`);
  }
  if (request.kind === "pause-invocation") {
    return refused("INVOCATION_ALREADY_COMPLETED", `${subject} is not running, cannot be paused`);
  }
  return refused("INVOCATION_ALREADY_COMPLETED", `${subject} was already completed`);
}

function refusedOutcome(
  request: InvocationOperationRequest,
  reason: OperationRefusal,
): InvocationOperationOutcome {
  const { invocationId } = request;
  const subject = `The invocation '${invocationId}'`;
  const isResume = request.kind === "resume-invocation";
  if (reason.kind === "unsupported-restart" && "keepsKey" in request && request.keepsKey) {
    return refused(
      "RESTART_NOT_SUPPORTED",
      `${subject} can run again under its key only if it has failed, and keeps no step that has ` +
        "made a link, contains the id of one of its awakeables, or used the old service " +
        "protocol. Rerun it from an earlier step, or from the start",
    );
  }
  switch (reason.kind) {
    case "not-running":
      return refused("INVOCATION_CONFLICT", `${subject} is not running, cannot be paused`);
    case "not-started":
      return refused(
        "INVOCATION_NOT_STARTED",
        isResume
          ? `${subject} is either inboxed or scheduled, cannot be resumed`
          : `${subject} cannot be restarted because it's not running yet`,
      );
    case "still-running":
      return failed("INVOCATION_CONFLICT", {
        single: `${subject} is still running.`,
        batch: `Invocation '${invocationId}' is still running`,
      });
    case "deployment-not-changeable":
      return refused(
        "INVOCATION_CONFLICT",
        `${subject} is still running or the deployment id is not pinned yet, ` +
          "deployment id cannot be changed. Pause it first, then resume it there",
      );
    case "deployment-not-found":
      return refused(
        "DEPLOYMENT_UNSUITABLE",
        "The given deployment was not found when trying to " +
          `${isResume ? "resume" : "restart as new"} the invocation '${invocationId}'`,
      );
    case "protocol-version-unsupported":
      return refused(
        "DEPLOYMENT_UNSUITABLE",
        `${subject} is running on protocol version '${reason.version}', while the chosen ` +
          `deployment '${reason.deploymentId}' supports the range ${reason.range}`,
      );
    default:
      return refusedRestart(reason, invocationId);
  }
}

type RestartRefusal = Extract<
  OperationRefusal,
  {
    readonly kind:
      | "already-restarted"
      | "input-not-available"
      | "unsupported-restart"
      | "scope-required"
      | "incomplete-prefix"
      | "index-out-of-range";
  }
>;

function refusedRestart(
  reason: RestartRefusal,
  invocationId: InvocationId,
): InvocationOperationOutcome {
  const subject = `The invocation '${invocationId}'`;
  switch (reason.kind) {
    case "already-restarted":
      return refused("INVOCATION_ALREADY_RESTARTED", `${subject} was restarted already`);
    case "input-not-available":
      return failed("INPUT_NOT_RETAINED", {
        single:
          `${subject} cannot be restarted because the input is not available. This indicates ` +
          "that the journal was already purged, or not retained at all.",
        batch: `${subject} cannot be restarted because the input is not available`,
      });
    case "unsupported-restart":
      return refused(
        "RESTART_NOT_SUPPORTED",
        `Restarting the invocation '${invocationId}' is not supported. Restarting workflows ` +
          "is not supported, and restarting invocations created using the old service protocol. " +
          'To run a failed workflow again, use "stet invocations rerun"',
      );
    case "scope-required":
      return refused(
        "SCOPE_REQUIRED",
        `${subject} has no scope, and its service requires one by now. Call it again with a scope`,
      );
    case "incomplete-prefix":
      return refused(
        "JOURNAL_NOT_SUITABLE",
        `The prefix of the journal '${invocationId}' up to 'from' (included) contains some ` +
          "Commands without respective Completions",
      );
    case "index-out-of-range":
      return refused(
        "JOURNAL_NOT_SUITABLE",
        "The given index is out of range of currently stored journal for invocation " +
          `'${invocationId}'`,
      );
    default:
      return assertNever(reason);
  }
}

/**
 * Creates a failed outcome with this message. A single request gets the message with a final
 * period, and a batch response without.
 */
function refused(code: ErrorCode, text: string): InvocationOperationOutcome {
  return failed(code, { single: `${text}.`, batch: text });
}

function failed(code: ErrorCode, reason: OperationFailure): InvocationOperationOutcome {
  return { kind: "failed", code, reason };
}
