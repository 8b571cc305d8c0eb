import type { InvocationStatus } from "#core/model/index";
import type { InvocationAttemptStatus } from "../invoker-contract.ts";

/** Returns the invoker's status, or that of the stored retry if no invoker has the invocation. */
export function attemptStatusOf(
  status: InvocationStatus | undefined,
  known: InvocationAttemptStatus | undefined,
): InvocationAttemptStatus | undefined {
  if (known !== undefined || status?.kind !== "invoked") return known;
  const { retry } = status;
  if (retry?.dueAtMs === undefined) return undefined;
  return {
    phase: "backing-off",
    retryCount: retry.attemptCount,
    lastStartAtMs: retry.lastStartAtMs,
    nextRetryAtMs: retry.dueAtMs,
    lastAttemptDeploymentId: retry.deploymentId,
    lastAttemptServer: retry.server,
    lastFailure: retry.cause,
    lastAwaitingOn: undefined,
    isFailing: true,
    failingSinceMs: retry.failingSinceMs,
    isStored: true,
  };
}
