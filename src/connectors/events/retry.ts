/** Decides when an event is retried, and when it becomes a dead letter. */

import { backoffMs, withJitter } from "#async/backoff";
import type { Random } from "#base/random";
import type { DeliverySettings } from "./events-document.ts";
import type { DeliveryFailure } from "./outgoing-event.ts";

/**
 * Every event gets at least this many attempts, even if its retry period ran out while it was
 * queued.
 */
const ATTEMPTS_MIN = 3;
const JITTER_PERCENT_MAX = 20;

/** The retry count and the age of an event. */
export interface EventRetryState {
  /** Number of failed attempts before this one. A new leader of the partition counts from 0. */
  readonly retryCount: number;
  /** Time since the event was created, by a handler or a rule. */
  readonly ageMs: number;
}

/** Returns the delay before the next attempt, or undefined if the event becomes a dead letter. */
export function nextRetryDelayMs(
  { isFinal, retryAfterMs = 0 }: DeliveryFailure,
  { retryCount, ageMs }: EventRetryState,
  { retryInitialMs, retryMaxMs, retryForMs }: DeliverySettings,
  random: Random,
): number | undefined {
  const leftMs = retryForMs - ageMs;
  if (isFinal === true || (leftMs <= 0 && retryCount + 1 >= ATTEMPTS_MIN)) return undefined;
  const delayMs = backoffMs({ firstMs: retryInitialMs, maxMs: retryMaxMs }, retryCount);
  const jitteredMs = withJitter(delayMs, JITTER_PERCENT_MAX, random);
  // Cap the delay, so that `Retry-After` cannot hold an event, and those queued behind it, beyond
  // the retry period.
  return Math.ceil(Math.min(Math.max(jitteredMs, retryAfterMs), Math.max(leftMs, retryInitialMs)));
}
