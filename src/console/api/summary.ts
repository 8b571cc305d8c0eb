/**
 * Requests for the overview: counts, rates and causes of failures, upcoming work, and traffic
 * between services.
 */
import type { InvocationSummary } from "#core/api-types/lists";
import type { ServiceTraffic, StartPageOutlook } from "#core/api-types/overview";
import { longPollJson, request } from "./client.ts";

/**
 * Fetches the overview's counts, rates and failure causes.
 * @param known the previous response, if the request should wait for a change
 */
export function getSummary(
  signal: AbortSignal,
  known?: InvocationSummary,
): Promise<InvocationSummary> {
  return longPollJson(["stet", "summary"], { signal }, known);
}

export function getStartPageOutlook(signal: AbortSignal): Promise<StartPageOutlook> {
  return request(["stet", "outlook"], { signal });
}

/**
 * Fetches the call traffic between services.
 * @param known the previous response, if the request should wait for a change
 */
export function getServiceTraffic(
  signal: AbortSignal,
  known?: ServiceTraffic,
): Promise<ServiceTraffic> {
  return longPollJson(["stet", "traffic"], { signal }, known);
}

/**
 * Marks a cause of failures as known.
 *
 * @param note undefined removes the mark
 */
export function markFailureCauseKnown(
  fingerprint: string,
  note: string | undefined,
): Promise<unknown> {
  const path = ["stet", "known-causes", fingerprint];
  return request(
    path,
    note === undefined ? { method: "DELETE" } : { method: "PUT", json: { note } },
  );
}
