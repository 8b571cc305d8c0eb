/** Gathers the facts of a failed attempt, and carries out what `after-failure.ts` decides. */
import type { AttemptEvent } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { limitRefundEvent, retriesExhaustedEvent } from "../execution/last-events.ts";
import { observeAttemptEnd } from "../execution/observe-end.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import { judgeFailure } from "../limits/unbilled-failures.ts";
import { decideAfterFailure, type FailureFacts, LONG_BACKOFF_MS } from "./after-failure.ts";
import { type FailedAttempt, UNREACHABLE } from "./examine-failure.ts";
import type { FailureLog } from "./failure-log.ts";
import type { RetryQueues } from "./retry-queues.ts";

const RANDOM_STEPS = 1 << 16;

export interface FailureContext {
  readonly options: InvokerOptions;
  readonly log: FailureLog;
  readonly retries: RetryQueues;
  readonly heldRetriesMax: number;
  readonly isLimited: boolean;
}

/**
 * Plans the retry of a failed attempt, if there is one, and appends the attempt's last events.
 * @returns `held` if the invoker keeps the invocation, and `queued` if its partition does
 */
export function concludeFailedAttempt(
  active: ActiveInvocation,
  events: AttemptEvent[],
  failed: FailedAttempt,
  context: FailureContext,
): "held" | "queued" | "over" {
  const { options, log, retries, isLimited } = context;
  noteUnreached(active, failed, context);
  const facts = factsOf(active, failed, context);
  const { action, retry, delayMs, losses } = decideAfterFailure(facts);
  const next = action === "wait" ? "retry" : action;
  const { cause } = retry;
  const { lastFailure } = active;
  log.note({
    invocationId: active.invocationId,
    deploymentId: active.lastDeploymentId,
    attempt: active.attemptCount,
    traceParent: active.traceParent,
    cause,
    next: next === "retry" ? { retryInMs: delayMs } : next,
    isRepeated: lastFailure !== undefined && lastFailure.documentedCode === cause.documentedCode,
  });
  active.noteFailure(retry);
  observeAttemptEnd(options, active, "failed", { next, losses, isCutOff: failed.isCutOff });
  const { rejection, isFree = false } = facts.verdict;
  const { neverStarted, mayLackSteps } = failed;
  const report = { neverStarted, ...(mayLackSteps && { mayLackSteps }), ...rejection };
  if (next !== "retry") {
    const isUnbilled = neverStarted || rejection !== undefined;
    if (isUnbilled && active.limits?.isMetered) events.push(limitRefundEvent(cause, report));
    events.push(retriesExhaustedEvent(next, cause));
    return "over";
  }
  if (action === "wait") retries.noteWaiting(active);
  const isLong = delayMs >= LONG_BACKOFF_MS;
  const isFull = retries.countHeld(active.service) >= context.heldRetriesMax;
  const isQueued = (isLong || isFull) && active.host.storesRetries?.() === true;
  active.hasUnstoredRetry = isLong && !isQueued;
  const limits = isLimited && { freesSlots: isLong || isQueued || isFree, ...report };
  const stored = { ...retry, cause: undefined, isQueued };
  events.push({ kind: "fail-attempt", cause, retry: stored, ...(limits && { limits }) });
  return isQueued ? "queued" : "held";
}

/**
 * Returns the report that queues a long back-off which began before the partition could store it.
 * It repeats the last failure, and adds no event to the journal.
 */
export function lateRetryReportOf(active: ActiveInvocation): AttemptEvent | undefined {
  const { hasUnstoredRetry, phase, nextRetryAtMs, lastFailure: cause, host } = active;
  if (!hasUnstoredRetry || phase !== "backing-off" || host.storesRetries?.() !== true) return;
  if (nextRetryAtMs === undefined || cause === undefined) return;
  const dueAtMs = Math.ceil(nextRetryAtMs);
  const retry = { ...active.retry, dueAtMs, cause: undefined, isQueued: true };
  return { kind: "fail-attempt", cause, retry, isOwnEvent: false };
}

function noteUnreached(
  { lastDeploymentId: id, attemptCount }: ActiveInvocation,
  { origin, cause, retryDelayMs }: FailedAttempt,
  { options: { reach }, retries }: FailureContext,
): void {
  if (id === undefined || (origin !== "connect" && origin !== "path")) return;
  if (origin === "connect") retries.outages.noteDown(id);
  // Most first failures pass, and need a probe only to compare this node with the others.
  if (attemptCount > 1 && retryDelayMs === undefined) reach?.watch(id);
  else if (cause.documentedCode === UNREACHABLE) reach?.noteFailure(id);
}

function factsOf(
  active: ActiveInvocation,
  failed: FailedAttempt,
  { options: { clock, random, reach, schema }, retries, isLimited }: FailureContext,
): FailureFacts {
  const { invocationId, lastDeploymentId: id } = active;
  const nowMs = clock.nowMs();
  const retry = active.retryOfAttempt();
  const judged = { ...failed, message: failed.plainMessage ?? failed.cause.failure.message };
  const call = { invocationId, rejectionCount: retry.rejectionCount };
  const isUnsent = failed.neverStarted && failed.cause.documentedCode === UNREACHABLE;
  // Each call of a Lambda function has its own process, and built-in deployments have none.
  const { lambda, isBuiltIn } = (failed.cut && id && schema().deployment(id)) || {};
  return {
    retry,
    failed: lambda || isBuiltIn ? { ...failed, cut: undefined } : failed,
    policy: active.retryPolicy,
    verdict: judgeFailure(judged, { grant: active.limits?.grant, call, nowMs }),
    isLimited,
    deployment: retries.outages.stateOf(id),
    isCrowded: retries.isCrowded(active),
    elsewhere: isUnsent && id !== undefined ? reach?.isReachedElsewhere(id) : undefined,
    nowMs,
    random: random.nextBelow(RANDOM_STEPS) / RANDOM_STEPS,
  };
}
