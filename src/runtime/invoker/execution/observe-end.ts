import { failureCauseOf } from "#core/journal/index";
import type { AttemptFailure } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { AttemptResult, FailureAction, FinishedAttempt } from "../invoker-observer.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import type { AttemptStream } from "./attempt-stream.ts";

interface Conclusion extends Pick<FinishedAttempt, "losses" | "isCutOff"> {
  readonly next?: FailureAction | undefined;
}

/**
 * Reports the end of an attempt to its trace, to the node's metrics, and to any gradual release
 * that counts it.
 */
export function observeAttemptEnd(
  { observer, clock, reach }: InvokerOptions,
  active: ActiveInvocation,
  result: AttemptResult,
  { next, losses, isCutOff }: Conclusion,
): void {
  const cause = result === "failed" ? active.lastFailure : undefined;
  active.noteEnd(result, cause, next);
  if (result !== "failed" && active.lastDeploymentId) reach?.noteSuccess(active.lastDeploymentId);
  if (observer?.onAttemptFinished === undefined) return;
  const durationMs = clock.monotonicMs() - active.startedAtMs;
  const { invocationId, lastDeploymentId: deploymentId, attemptCount: attempt } = active;
  observer.onAttemptFinished(active.host.partitionId, {
    result,
    durationMs,
    isTransient: next === "retry",
    losses,
    isCutOff,
    invocationId,
    deploymentId,
    attempt,
    cause,
  });
}

/**
 * Counts the running steps that a failed attempt takes with it. The next leader counts those of a
 * node that stops or is lost (`attempt-reports.ts`), since nobody scrapes that node any more.
 */
export function observeCutOff(
  { observer }: InvokerOptions,
  stream: AttemptStream,
  failure: AttemptFailure,
): void {
  if (!stream.hasHead || !stream.isInStep) return;
  const cause = failureCauseOf(failure);
  const openCount = stream.stepNames.length;
  // An attempt without progress may have failed in its replay, before any step started.
  const besideCount = stream.hasProgress ? openCount - +(failure.relatedCommandType === "Run") : 0;
  const count = cause === "error" ? besideCount : openCount || 1;
  if (count > 0) observer?.onStepsCutOff?.(count, cause);
}

/** Clears `isFailing` as soon as an attempt gets past the failure, before that attempt ends. */
export function observeRecovery(
  { observer }: InvokerOptions,
  active: ActiveInvocation,
  stream: AttemptStream,
): void {
  if (!active.isFailing || !stream.isBeyond(active.lastFailure?.relatedCommandIndex)) return;
  active.isFailing = false;
  observer?.onRecovered?.(active.invocationId, active.lastDeploymentId);
}
