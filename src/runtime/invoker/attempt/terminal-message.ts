/** Messages that end an attempt: Suspension, End, Error. */
import {
  type AttemptFailure,
  commandTypeName,
  type Failure,
  type Future,
  hideSignedTokens,
  shortenText,
} from "#core/model/index";
import { JOB_FAILURE_MARK } from "#core/model/job-failure";
import {
  decodeErrorMessage,
  decodeSuspension,
  type ErrorMessage,
} from "#core/service-protocol/index";
import type { Attempt, AttemptAction } from "./attempt.ts";
import {
  attemptFailureOf,
  commandFailureOf,
  protocolViolation,
  toAttemptFailure,
} from "./failure-cause.ts";
import { outcomeOfJobFailure } from "./job-failure.ts";
import { findAwaitedStep, futureWithoutUnfinishedSteps } from "./own-steps.ts";
import { failAttempt, finishAttempt } from "./transitions.ts";

const TREE_VERSION_MIN = 7;
/**
 * Error texts are truncated to this length. They are only for people, and every failed attempt
 * writes them to the log.
 */
const TEXT_LENGTH_MAX = 64 * 1024;
const JOURNAL_MISMATCH = 570;
const PROTOCOL_VIOLATION = 571;

/**
 * Handles a Suspension message. Fails the attempt if it awaits nothing, and pauses the invocation
 * if its futures are nested too deeply.
 */
export function advanceOnSuspension(attempt: Attempt, body: Uint8Array): readonly AttemptAction[] {
  const { version, futureDepthMax } = attempt.context;
  const suspension = decodeSuspension(version, body, futureDepthMax);
  switch (suspension.kind) {
    case "future":
      return suspend(attempt, suspension.future);
    case "empty":
      return failAttempt(attempt, protocolViolation(suspension.reason));
    case "too-deep": {
      const message = `maximum awaited future depth limit of ${futureDepthMax} has been reached.`;
      return finishAttempt(attempt, { kind: "paused", cause: attemptFailureOf("RT0025", message) });
    }
  }
}

/** Suspends on the awaited future, without the steps that only the handler itself can complete. */
function suspend(attempt: Attempt, awaited: Future): readonly AttemptAction[] {
  const recordEvent = attempt.context.version >= TREE_VERSION_MIN;
  const { unfinishedSteps: steps } = attempt;
  const step = steps === undefined ? undefined : findAwaitedStep(awaited, steps);
  if (steps === undefined || step === undefined) {
    return finishAttempt(attempt, { kind: "suspended", future: awaited, recordEvent });
  }
  const future = futureWithoutUnfinishedSteps(awaited, steps);
  if (future !== undefined)
    return finishAttempt(attempt, { kind: "suspended", future, recordEvent });
  const message =
    "the handler suspended on the result of a step that it has announced and not finished: " +
    "only another attempt can bring it";
  return failAttempt(attempt, commandFailureOf("RT0012", message, step));
}

/** Ends the invocation; its result is the last Output of the journal. */
export function advanceOnEndMessage(attempt: Attempt): readonly AttemptAction[] {
  if (!attempt.hasOutput) {
    return failAttempt(attempt, protocolViolation("received End, but the journal holds no Output"));
  }
  return finishAttempt(attempt, { kind: "ended" });
}

/** Retries, pauses or fails the invocation, as the SDK's Error message requests. */
export function advanceOnErrorMessage(
  attempt: Attempt,
  body: Uint8Array,
): readonly AttemptAction[] {
  const error = decodeErrorMessage(body);
  if (error.stacktrace?.startsWith(JOB_FAILURE_MARK)) {
    return finishAttempt(attempt, outcomeOfJobFailure(attempt, error.message, error.stacktrace));
  }
  const cause = causeOfErrorMessage(error);
  switch (error.behavior) {
    case "pause":
      return finishAttempt(attempt, { kind: "paused", cause });
    case "fail":
      return finishAttempt(attempt, { kind: "failed-for-good", failure: cause.failure });
    case "retry":
      return failAttempt(attempt, cause, { retryDelayMs: error.nextRetryDelayMs });
  }
}

function causeOfErrorMessage(error: ErrorMessage): AttemptFailure {
  // Hide signed tokens: the error of a failed request often quotes its URL, and all roles can see
  // errors.
  const shown = (text: string) => hideSignedTokens(shortenText(text, TEXT_LENGTH_MAX));
  const failure: Failure = {
    code: error.code === 0 ? 500 : error.code,
    message: shown(error.message),
    metadata: undefined,
    stacktrace: error.stacktrace === undefined ? undefined : shown(error.stacktrace),
  };
  const { relatedCommandIndex, relatedCommandName, relatedCommandType } = error;
  return {
    ...toAttemptFailure(failure, documentedCodeOf(error.code)),
    relatedCommandIndex,
    relatedCommandName,
    relatedCommandType:
      relatedCommandType === undefined ? undefined : commandTypeName(relatedCommandType),
  };
}

function documentedCodeOf(code: number): string {
  if (code === JOURNAL_MISMATCH) return "RT0016";
  return code === PROTOCOL_VIOLATION ? "RT0012" : "RT0007";
}
