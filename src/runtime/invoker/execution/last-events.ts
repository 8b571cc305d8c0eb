/** Builds the final events and metric labels for an invocation that leaves the invoker. */
import type { AttemptEvent, AttemptFailure, AttemptFailureReport } from "#core/model/index";
import type { RetryPolicy } from "#runtime/schema/index";
import type { AttemptOutcome } from "../attempt/attempt.ts";
import { attemptFailureOf } from "../attempt/failure-cause.ts";
import type { AttemptResult, FailureAction } from "../invoker-observer.ts";

/** Returns the event that pauses an invocation whose messages have crashed this node. */
export function crashPauseEvent(ends: number): AttemptEvent {
  const message =
    `the server ended ${ends} times while it read a message of this invocation; ` +
    "resume it once the handler sends less, or the server has more memory";
  return { kind: "pause", cause: attemptFailureOf(undefined, message) };
}

/** Returns the event that pauses or fails an invocation whose retries are used up. */
export function retriesExhaustedEvent(
  onMaxAttempts: RetryPolicy["onMaxAttempts"],
  cause: AttemptFailure,
): AttemptEvent {
  return onMaxAttempts === "pause"
    ? { kind: "pause", cause }
    : { kind: "fail", failure: cause.failure };
}

/**
 * Returns the event that tells flow control that nobody has billed for the last attempt. It is
 * reported before the pause or fail event, which cannot carry that information.
 */
export function limitRefundEvent(
  cause: AttemptFailure,
  report: Omit<AttemptFailureReport, "freesSlots">,
): AttemptEvent {
  return { kind: "fail-attempt", cause, limits: { freesSlots: false, ...report } };
}

type FinalOutcome = Exclude<AttemptOutcome, { readonly kind: "failed" }>;

export function finalEventOf(outcome: FinalOutcome): AttemptEvent {
  switch (outcome.kind) {
    case "suspended":
      return { kind: "suspend", future: outcome.future, recordEvent: outcome.recordEvent };
    case "ended":
      return { kind: "end" };
    case "paused":
      return { kind: "pause", cause: outcome.cause };
    case "failed-for-good":
      return { kind: "fail", failure: outcome.failure };
    case "job-failed":
      return { kind: "fail", failure: outcome.failure, onFailure: outcome.onFailure };
  }
}

export function attemptResultOf(outcome: FinalOutcome): AttemptResult {
  if (outcome.kind === "ended" || outcome.kind === "job-failed") return "completed";
  return outcome.kind === "suspended" ? "suspended" : "failed";
}

/**
 * Returns `pause` or `kill` for an attempt that failed without a retry, and undefined for any other
 * outcome.
 */
export function failureActionOf({ kind }: FinalOutcome): FailureAction | undefined {
  if (kind === "paused") return "pause";
  return kind === "failed-for-good" ? "kill" : undefined;
}
