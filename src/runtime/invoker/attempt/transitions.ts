import type { AttemptFailure } from "#core/model/index";
import type { Attempt, AttemptAction, AttemptOutcome } from "./attempt.ts";

/** The empty list of actions. It is shared, since most events of a busy stream cause no action. */
export const NO_ACTIONS: readonly AttemptAction[] = [];
const HALF_CLOSE: AttemptAction = { kind: "half-close" };

/** Ends the request side of the stream, which asks the handler to suspend. */
export function halfClose(attempt: Attempt): readonly AttemptAction[] {
  if (attempt.phase !== "live") return NO_ACTIONS;
  attempt.phase = "half-closed";
  return [HALF_CLOSE];
}

/** Ends the attempt with an outcome that is not retried. The rest of the response is drained. */
export function finishAttempt(attempt: Attempt, outcome: AttemptOutcome): readonly AttemptAction[] {
  const wasLive = attempt.phase === "live";
  attempt.phase = "over";
  const end = { kind: "finish", outcome } as const;
  return wasLive ? [HALF_CLOSE, end] : [end];
}

/**
 * Ends the attempt with a failure that may be retried.
 * @param options `isReset` resets the stream, for cases in which the peer must stop its work
 */
export function failAttempt(
  attempt: Attempt,
  cause: AttemptFailure,
  options: { readonly isReset?: boolean; readonly retryDelayMs?: number | undefined } = {},
): readonly AttemptAction[] {
  attempt.phase = "over";
  const { isReset = false, retryDelayMs } = options;
  return [{ kind: "finish", outcome: { kind: "failed", cause, retryDelayMs, isReset } }];
}
