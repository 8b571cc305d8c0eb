import type { ActiveInvocation } from "../active-invocation.ts";
import type { AttemptResult, FailureAction } from "../invoker-observer.ts";
import type { InvokerOptions } from "../invoker-options.ts";

/**
 * Reports the end of an attempt to its trace, to the node's metrics, and to any gradual release
 * that counts it.
 */
export function observeAttemptEnd(
  { observer, clock }: InvokerOptions,
  active: ActiveInvocation,
  result: AttemptResult,
  next?: FailureAction,
): void {
  const cause = result === "failed" ? active.lastFailure : undefined;
  active.noteEnd(result, cause, next);
  if (observer?.onAttemptFinished === undefined) return;
  const durationMs = clock.monotonicMs() - active.startedAtMs;
  const { invocationId, lastDeploymentId: deploymentId, attemptCount: attempt } = active;
  observer.onAttemptFinished(active.host.partitionId, {
    result,
    durationMs,
    isTransient: next === "retry",
    invocationId,
    deploymentId,
    attempt,
    cause,
  });
}
