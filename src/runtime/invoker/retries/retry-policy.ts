import type { RetryPolicy } from "#runtime/schema/index";

/** The longest retry delay, whether from a policy or a deployment: one year. */
export const RETRY_DELAY_MS_MAX = 365 * 24 * 3600 * 1000;

/**
 * The retry policy for attempts that fail before their handler has been looked up, so that the
 * handler's own policy is unknown.
 */
export const DEFAULT_RETRY_POLICY: RetryPolicy = {
  initialIntervalMs: 500,
  factor: 2,
  maxIntervalMs: 60_000,
  maxAttempts: 70,
  onMaxAttempts: "pause",
};

/**
 * Attempts that may follow each other without delay. Later ones get a growing minimum delay, since
 * each costs the deployment a request and the log a record.
 */
const UNDELAYED_MAX = 10;
const REPEATED_DELAY_MS_MAX = 100;

const SKIPPED_MS_MAX = 24 * 3600 * 1000;
/** The estimate of skipped attempts takes an interval that still grows after so many as steady. */
const GROWING_MAX = 100;

const JITTER_MAX = 0.3;

export function hasDefaultDelays(policy: RetryPolicy): boolean {
  return (
    policy.initialIntervalMs === DEFAULT_RETRY_POLICY.initialIntervalMs &&
    policy.factor === DEFAULT_RETRY_POLICY.factor &&
    policy.maxIntervalMs === DEFAULT_RETRY_POLICY.maxIntervalMs
  );
}

/**
 * @param earlierCount the failed attempts before this one that count against the policy
 * @param random a number from 0 to below 1
 */
export function policyDelayMs(policy: RetryPolicy, earlierCount: number, random: number): number {
  // After a thousand attempts the power is infinite, and its product with 0 is no number.
  const intervalMs = policy.initialIntervalMs * policy.factor ** earlierCount || 0;
  return Math.min(intervalMs, policy.maxIntervalMs) * (1 + JITTER_MAX * random);
}

/** @param attemptCount all attempts, including the one that has just failed */
export function boundedDelayMs(delayMs: number, attemptCount: number): number {
  const delayMsMin = Math.min(Math.max(0, attemptCount - UNDELAYED_MAX), REPEATED_DELAY_MS_MAX);
  return Math.min(Math.max(delayMs, delayMsMin), RETRY_DELAY_MS_MAX);
}

/**
 * Returns how many attempts lie between the next one and the last one of a policy, and how long
 * they would take. An invocation still makes one attempt a day.
 * @param budgetUsed the failed attempts so far
 */
export function skipAttempts(policy: RetryPolicy, budgetUsed: number) {
  const { factor, maxIntervalMs, maxAttempts = Infinity } = policy;
  const leftCount = maxAttempts - 1 - budgetUsed;
  let [count, durationMs] = [0, 0];
  while (count < leftCount) {
    const intervalMs = policyDelayMs(policy, budgetUsed + count, 0);
    const meanMs = Math.max(1, intervalMs) * (1 + JITTER_MAX / 2);
    const isSteady = intervalMs === maxIntervalMs || factor <= 1 || count >= GROWING_MAX;
    const fitting = Math.floor((SKIPPED_MS_MAX - durationMs) / meanMs);
    const steps = Math.min(isSteady ? leftCount - count : 1, fitting);
    if (steps <= 0) break;
    count += steps;
    durationMs += steps * meanMs;
  }
  return { count, durationMs };
}
