/** Counts, rates and causes; what is due; who calls whom. */
import type { Summary } from "#core/api-types/lists";
import type { Outlook, Traffic } from "#core/api-types/overview";
import { request, requestLive } from "./client.ts";

/** @param known to wait for another one */
export function getSummary(signal: AbortSignal, known?: Summary): Promise<Summary> {
  return requestLive(["stet", "summary"], { signal }, known);
}

export function getOutlook(signal: AbortSignal): Promise<Outlook> {
  return request(["stet", "outlook"], { signal });
}

/** @param known to wait for another one */
export function getTraffic(signal: AbortSignal, known?: Traffic): Promise<Traffic> {
  return requestLive(["stet", "traffic"], { signal }, known);
}

/** @param note undefined removes the mark */
export function markKnown(fingerprint: string, note: string | undefined): Promise<unknown> {
  const path = ["stet", "known-causes", fingerprint];
  return request(
    path,
    note === undefined ? { method: "DELETE" } : { method: "PUT", json: { note } },
  );
}
