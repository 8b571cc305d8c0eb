import { ServerError } from "#errors";
import { allows, type Feature } from "#records/formats";
import type { PartitionRequest } from "../client.ts";

/**
 * Refuses a request that nodes of the build before would not understand, or only in part.
 *
 * @throws ServerError `UPGRADE_UNFINISHED`
 */
export function requireFormat(request: PartitionRequest, format: number): void {
  if (request.kind === "complete-promise" || request.kind === "peek-promise") {
    requireFeature(format, "outside-promises", "Promises can be used from outside");
  }
  if (request.kind !== "resume-invocation" && request.kind !== "restart-invocation") return;
  if ("checksState" in request && request.checksState === true) {
    requireFeature(format, "checked-reruns", "A rerun can check the state at its start");
  }
  if (request.given !== undefined || ("input" in request && request.input !== undefined)) {
    requireFeature(format, "given-results", "Inputs and results can be entered by hand");
  }
}

function requireFeature(format: number, feature: Feature, what: string): void {
  if (allows(format, feature)) return;
  throw new ServerError("UPGRADE_UNFINISHED", `${what} after "stet cluster finish-upgrade"`);
}
