import type { AttemptFailure } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import type { FailureLog } from "./failure-log.ts";
import { decideRetry } from "./retry-policy.ts";

export interface FailedAttempt {
  readonly cause: AttemptFailure;
  /** The retry delay that the handler or a proxy requested. */
  readonly retryDelayMs: number | undefined;
  /** True if the handler cannot have run, so no limit charges for the attempt. */
  readonly neverStarted: boolean;
}

/** Records a failure in the invocation and the log, and applies the retry policy. */
export function recordFailureAndDecideRetry(
  active: ActiveInvocation,
  failed: FailedAttempt,
  { random, clock }: Pick<InvokerOptions, "random" | "clock">,
  log: FailureLog,
) {
  const { cause } = failed;
  const isRepeated = active.lastFailure?.documentedCode === cause.documentedCode;
  const wasFailing = active.lastFailure !== undefined;
  active.lastFailure = cause;
  if (!active.isFailing) active.failingSinceMs = active.lastStartAtMs;
  active.isFailing = true;
  // After a back-off error (such as 429), the invocation's limit decides when to retry, and the
  // retry policy does not count the attempt.
  const found = active.limits?.findRejection(
    cause.failure.message,
    clock.nowMs(),
    failed.retryDelayMs,
  );
  const rejection = found && active.limits?.countRejection() ? found : undefined;
  if (rejection !== undefined)
    active.failuresSinceEntry = Math.max(0, active.failuresSinceEntry - 1);
  const planned = decideRetry(
    active.retryPolicy,
    {
      budgetUsed: active.budgetUsed,
      requestedDelayMs: rejection === undefined ? failed.retryDelayMs : (rejection.delayMs ?? 0),
      attemptCount: active.attemptCount,
    },
    random,
  );
  // A back-off error sets the minimum delay for this call, even if there were too many for the
  // limit to back off.
  const decision =
    planned.kind === "retry"
      ? { ...planned, delayMs: Math.max(planned.delayMs, found?.delayMs ?? 0) }
      : planned;
  log.note({
    invocationId: active.invocationId,
    deploymentId: active.lastDeploymentId,
    attempt: active.attemptCount,
    traceParent: active.traceParent,
    cause,
    next:
      decision.kind === "retry"
        ? { retryInMs: Math.ceil(decision.delayMs) }
        : decision.onMaxAttempts,
    isRepeated: wasFailing && isRepeated,
  });
  return { decision, rejection };
}
