import type { Random } from "#base/random";

/** The number of attempts of a request, and the backoff between them. */
export interface RequestRetryPolicy {
  readonly initialIntervalMs: number;
  readonly factor: number;
  readonly intervalMsMax: number;
  /** The most attempts of one request, including the first. */
  readonly attemptsMax: number;
}

/** Returns the backoff after an attempt, counted from 1. Jitter shortens it by up to half. */
export function retryPauseMs(
  { initialIntervalMs, factor, intervalMsMax }: RequestRetryPolicy,
  attempt: number,
  random: Random,
): number {
  const pauseMs = Math.min(intervalMsMax, initialIntervalMs * factor ** (attempt - 1));
  return Math.round(pauseMs * (0.5 + random.nextBelow(1_000) / 2_000));
}
