/** Decides what follows a failed attempt. `docs/reference/retries.md` has the table. */
import type { AttemptFailure, StoredRetry } from "#core/model/index";
import type { RetryPolicy } from "#runtime/schema/index";
import type { Verdict } from "../limits/unbilled-failures.ts";
import type { FailedAttempt } from "./examine-failure.ts";
import type { DeploymentState } from "./outages.ts";
import {
  boundedDelayMs,
  DEFAULT_RETRY_POLICY,
  hasDefaultDelays,
  policyDelayMs,
  skipAttempts,
} from "./retry-policy.ts";
import { explainLoss, findLoss, isSuspect } from "./suspicion.ts";

/** An invocation that backs off this long leaves the invoker, and frees the slots of its limits. */
export const LONG_BACKOFF_MS = 2_000;
/** A call waits this long at a time for its partition to move to a node that can run it. */
const MOVE_WAIT_MS = 10_000;

export interface FailureFacts {
  /** It has the failed attempt's number and start, and otherwise what the last failure left. */
  readonly retry: StoredRetry;
  readonly failed: FailedAttempt;
  readonly policy: RetryPolicy;
  readonly verdict: Verdict;
  readonly isLimited: boolean;
  readonly deployment: DeploymentState;
  /** True if enough other calls of the service make all their retries at the deployment. */
  readonly isCrowded: boolean;
  /** Whether the other nodes reach a deployment to which this one could not send the call. */
  readonly elsewhere: "yes" | "maybe" | "no" | undefined;
  readonly nowMs: number;
  /** A number from 0 to below 1. */
  readonly random: number;
}

export interface Decision {
  /** A call that `waits` is retried when its deployment is back, or else at its due time. */
  readonly action: "retry" | "wait" | "pause" | "kill";
  readonly retry: StoredRetry & { readonly cause: AttemptFailure };
  readonly delayMs: number;
  /** The losses of a suspect, if this failure is one of them. */
  readonly losses?: number | undefined;
}

type Retry = Decision["retry"];

/** This function changes nothing. Only the policy's last attempt leads to `pause` or `kill`. */
export function decideAfterFailure(facts: FailureFacts): Decision {
  const { retry: before, failed, verdict, nowMs, random } = facts;
  const free = uncounted(facts);
  if (failed.origin === "test") return retryIn(0, free, facts);
  if (failed.origin === "node")
    return retryIn(policyDelayMs(DEFAULT_RETRY_POLICY, free.attemptCount - 1, random), free, facts);
  if (verdict.isFree) return retryIn(verdict.delayMs ?? 0, free, facts);
  const leftMs = (before.skipped?.untilMs ?? before.watchedUntilMs ?? 0) - nowMs;
  if (leftMs > 0 && failed.neverStarted && isOutage(facts))
    return waitFor(leftMs, { ...free, skipped: before.skipped }, facts);
  const counted = applyPolicy(free, facts);
  const isCostly = counted.action === "retry" ? counted.delayMs > MOVE_WAIT_MS : isOver(counted);
  const awaitsMove = facts.elsewhere === "yes" || (facts.elsewhere === "maybe" && isCostly);
  return awaitsMove ? waitFor(MOVE_WAIT_MS, free, facts) : counted;
}

function isOver({ action }: Decision): boolean {
  return action === "pause" || action === "kill";
}

/** Returns the retry after a failure that counts neither for the policy nor for a step. */
function uncounted({ retry, failed, verdict }: FailureFacts): Retry {
  const { hasProgress, origin } = failed;
  const lostCount = (hasProgress ? 0 : (retry.lostCount ?? 0)) + (failed.hasLostStep ? 1 : 0);
  return {
    ...retry,
    cause: failed.cause,
    failuresSinceEntry: hasProgress ? 0 : retry.failuresSinceEntry,
    ownFailures: hasProgress ? undefined : retry.ownFailures,
    lostCount: lostCount || undefined,
    isPatient: retry.isPatient || failed.hasMissedPing || undefined,
    suspicion: hasProgress || origin === "handler" ? undefined : retry.suspicion,
    rejectionCount: retry.rejectionCount + (verdict.isCounted ? 1 : 0),
    skipped: undefined,
    watchedUntilMs: undefined,
    awaitsSuccess: undefined,
  };
}

function applyPolicy(free: Retry, facts: FailureFacts): Decision {
  const { failed, policy, verdict, deployment, nowMs, random } = facts;
  // SDKs count the retries of a step by this, so only an attempt with a request raises it.
  const failuresSinceEntry = free.failuresSinceEntry + (failed.origin === "start" ? 0 : 1);
  const delayMsMin = verdict.delayMs ?? 0;
  if (failed.retryDelayMs !== undefined) {
    const requestedMs = Math.max(failed.retryDelayMs, delayMsMin);
    const ownFailures =
      failed.origin === "handler" ? (free.ownFailures ?? 0) + 1 : free.ownFailures;
    return retryIn(requestedMs, { ...free, failuresSinceEntry, ownFailures }, facts);
  }
  const budgetUsed = free.budgetUsed + countSkipped(facts) + 1;
  const loss = findLoss(free.suspicion, failed, deployment, nowMs);
  const suspicion = loss?.suspicion ?? free.suspicion;
  const cause = loss === undefined ? free.cause : explainLoss(free.cause, loss.suspicion);
  const retry = { ...free, failuresSinceEntry, budgetUsed, suspicion, cause };
  if (failed.isLast || budgetUsed >= (policy.maxAttempts ?? Infinity))
    return { action: policy.onMaxAttempts, retry, delayMs: 0 };
  const delayMs = Math.max(policyDelayMs(policy, budgetUsed - 1, random), delayMsMin);
  // Suspects that start together when their worker is back would all be lost again.
  if (isSuspect(suspicion)) {
    const apartMs = delayMs + random * (loss?.rangeMs ?? 0);
    return { ...retryIn(apartMs, retry, facts), losses: loss?.suspicion.losses };
  }
  const mayWait = isOutage(facts) && verdict.delayMs === undefined;
  return mayWait ? decideInOutage(delayMs, retry, facts) : retryIn(delayMs, retry, facts);
}

function isOutage({ failed: { origin }, deployment }: FailureFacts): boolean {
  return (origin === "connect" || origin === "path") && deployment.downForMs !== undefined;
}

/** Skipped attempts count only for the part of their time in which this process saw the outage. */
function countSkipped(facts: FailureFacts): number {
  const { retry, deployment, nowMs } = facts;
  if (retry.skipped === undefined || !isOutage(facts)) return 0;
  const { count, sinceMs, untilMs } = retry.skipped;
  const seenMs = Math.min(Math.ceil(deployment.downForMs ?? 0), Math.max(0, nowMs - sinceMs));
  return Math.floor(count * Math.min(1, seenMs / Math.max(1, untilMs - sinceMs)));
}

function decideInOutage(delayMs: number, retry: Retry, facts: FailureFacts): Decision {
  const { failed, policy, isCrowded, isLimited, nowMs } = facts;
  const [isDefault, isLong] = [hasDefaultDelays(policy), delayMs >= LONG_BACKOFF_MS];
  // With delays that the user chose, only a retry skips, which has already served its delay.
  // Behind a proxy its handler may have run, so a long delay stays.
  const isBrief = failed.neverStarted || policy.maxIntervalMs <= DEFAULT_RETRY_POLICY.maxIntervalMs;
  const maySkip = isDefault || (retry.failuresSinceEntry > 1 && isBrief);
  // A call that freed its slots at once would let the limit's whole queue run into the outage.
  if (isCrowded && maySkip && (isLong || !isLimited)) {
    const { count, durationMs } = skipAttempts(policy, retry.budgetUsed);
    const totalMs = Math.ceil(delayMs + durationMs);
    const skipped = { count, sinceMs: Math.floor(nowMs), untilMs: Math.floor(nowMs) + totalMs };
    if (count > 0) return waitFor(totalMs, { ...retry, skipped }, facts);
  }
  return isDefault && isLong ? waitFor(delayMs, retry, facts) : retryIn(delayMs, retry, facts);
}

function retryIn(wantedMs: number, retry: Retry, { nowMs }: FailureFacts): Decision {
  const delayMs = Math.ceil(boundedDelayMs(wantedMs, retry.attemptCount));
  return { action: "retry", retry: { ...retry, dueAtMs: Math.ceil(nowMs + delayMs) }, delayMs };
}

function waitFor(wantedMs: number, before: Retry, facts: FailureFacts): Decision {
  const { retry, delayMs } = retryIn(wantedMs, before, facts);
  const watchedUntilMs = retry.skipped === undefined ? retry.dueAtMs : undefined;
  return { action: "wait", retry: { ...retry, watchedUntilMs }, delayMs };
}
