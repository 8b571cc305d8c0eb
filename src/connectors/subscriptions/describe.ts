/** Subscriptions as the admin API shows them. */

import { maskSecretOptions } from "#base/secret-options";
import type {
  SubscriptionBody,
  SubscriptionState,
  SubscriptionStatus,
} from "#core/api-types/subscriptions";
import type { SubscriptionReport } from "./running-subscription.ts";
import type { CheckedSubscription, StreamStatus, Subscription } from "./source.ts";

export interface NodeSubscriptionReport extends SubscriptionReport {
  readonly node: number;
}

export function subscriptionBody(
  subscription: Subscription & CheckedSubscription,
): SubscriptionBody {
  const { id, source, sink, options, notes = [] } = subscription;
  const info = notes.map((message) => ({ message }));
  return {
    id,
    source,
    sink,
    options: maskSecretOptions(options),
    ...(info.length > 0 && { info }),
  };
}

/**
 * Builds a subscription's status for the admin API.
 * @param reports the reports of the nodes that read this subscription
 * @param measured the progress of its streams as measured at the source, if no node reads them
 */
export function toSubscriptionStatus(
  subscription: Subscription,
  reports: readonly NodeSubscriptionReport[],
  measured: readonly StreamStatus[],
): SubscriptionStatus {
  // Deduplicate by name: while a source stream moves from one node to another, both nodes may
  // report it.
  const byName = new Map<string, StreamStatus & { readonly node: number | null }>();
  for (const { node, streams } of [{ node: null, streams: measured }, ...reports]) {
    for (const each of streams) byName.set(each.stream, { ...each, node });
  }
  const streams = [...byName.values()].sort(
    (left, right) =>
      left.stream.length - right.stream.length || (left.stream < right.stream ? -1 : 1),
  );
  const lags = streams.flatMap(({ lag }) => lag ?? []);
  const problems = reports.flatMap(({ node, troubles: own }) =>
    own.map(({ sinceMs, ...rest }) => ({ ...rest, node, since: new Date(sinceMs).toISOString() })),
  );
  let state: SubscriptionState = streams.length === 0 ? "starting" : "running";
  if (problems.length > 0) state = "stuck";
  return {
    ...subscriptionBody({ ...subscription, notes: streams.flatMap((each) => each.slowedBy ?? []) }),
    state: subscription.isPaused ? "paused" : state,
    pause_reason: subscription.pauseReason ?? null,
    lag: lags.length === 0 ? null : sum(lags),
    refused: sum(streams.map(({ refused = 0 }) => refused)),
    streams: streams.map(({ stream, node, offset = null, lag = null }) => ({
      stream,
      node,
      offset,
      lag,
    })),
    troubles: problems,
    created_at: new Date(subscription.createdAtMs).toISOString(),
  };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
