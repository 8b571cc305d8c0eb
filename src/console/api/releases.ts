/** Requests for gradual releases. */
import type { ExpiryForecast } from "#core/api-types/expiry";
import type { DeploymentPermissions } from "#core/api-types/overview";
import type {
  MoveBackReply,
  MoveBackRequest,
  ReleaseList,
  ReleaseReply,
} from "#core/api-types/releases";
import { request } from "./client.ts";
import { completeExpiryForecasts } from "./services.ts";

const PATH = ["stet", "releases"] as const;

export function getDeploymentRights(signal: AbortSignal): Promise<DeploymentPermissions> {
  return request(["stet", "deployments", "rights"], { signal });
}

/** Lists the releases, newest first. */
export async function listReleases(signal: AbortSignal): Promise<readonly ReleaseReply[]> {
  return (await request<ReleaseList>(PATH, { signal })).releases;
}

export function setReleaseTrafficShare(id: string, percent: number): Promise<ReleaseReply> {
  return request([...PATH, id], { method: "PATCH", json: { percent } });
}

/**
 * Replaces the steps (traffic percentages) of a gradual release. The first step becomes its current
 * share of calls.
 */
export function setReleaseSteps(id: string, steps: readonly number[]): Promise<ReleaseReply> {
  return request([...PATH, id], { method: "PATCH", json: { steps } });
}

export function endRelease(id: string, how: "promote" | "roll-back"): Promise<ReleaseReply> {
  return request([...PATH, id, how], { method: "POST" });
}

/** Forecasts which virtual objects would expire sooner if this gradual release were promoted. */
export async function forecastPromotionExpiry(id: string): Promise<readonly ExpiryForecast[]> {
  const options = { method: "POST", query: { dry_run: "true" } } as const;
  return completeExpiryForecasts(await request<ReleaseReply>([...PATH, id, "promote"], options));
}

/** Moves one page of invocations off a deployment that was rolled back. */
export function moveInvocationsBack(id: string, json: MoveBackRequest): Promise<MoveBackReply> {
  return request([...PATH, id, "move-back"], { method: "POST", json });
}
