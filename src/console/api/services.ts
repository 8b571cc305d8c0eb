/** Requests for services and deployments. */

import { type ExpiryForecast, sumExpiryForecastPages } from "#core/api-types/expiry";
import type {
  DeploymentList,
  DeploymentReply,
  RegisteredDeployment,
  ServiceList,
  ServiceReply,
} from "#core/api-types/registry";
import type { CodeDependentsReport, ReplayReport } from "#core/api-types/replay-check";
import type { ServiceSettings } from "#core/api-types/service-settings";
import type { HandlerStepStats } from "#core/api-types/views";
import { request } from "./client.ts";

export async function listServices(signal: AbortSignal): Promise<readonly ServiceReply[]> {
  const { services } = await request<ServiceList>(["services"], { signal });
  return services.toSorted((left, right) => left.name.localeCompare(right.name));
}

export function getService(name: string, signal: AbortSignal): Promise<ServiceReply> {
  return request(["services", name], { signal });
}

export function getHandlerStepStats(
  service: string,
  handler: string,
  signal: AbortSignal,
): Promise<HandlerStepStats> {
  return request(["stet", "services", service, "handlers", handler, "steps"], { signal });
}

export function getServiceSettings(service: string, signal: AbortSignal): Promise<ServiceSettings> {
  return request(["stet", "services", service, "settings"], { signal });
}

/** The part of a dry run's response that forecasts which objects would expire sooner. */
type DryRunExpiry = Pick<RegisteredDeployment, "expiry">;

export function changeServiceSettings(service: string, json: object): Promise<DryRunExpiry> {
  return request(["services", service], { method: "PATCH", json });
}

/**
 * Completes a dry run's forecast of which virtual objects would expire sooner, by counting the
 * objects that the dry run did not scan.
 */
export function completeExpiryForecasts({
  expiry = [],
}: DryRunExpiry): Promise<readonly ExpiryForecast[]> {
  return Promise.all(
    expiry.map((first) =>
      sumExpiryForecastPages(first, (query) =>
        request(["stet", "services", first.service, "expiry"], { query }),
      ),
    ),
  );
}

/** Lists the deployments, newest first. */
export async function listDeployments(signal: AbortSignal): Promise<readonly DeploymentReply[]> {
  const { deployments } = await request<DeploymentList>(["deployments"], { signal });
  return deployments.toSorted((left, right) => (left.created_at < right.created_at ? 1 : -1));
}

/** A deployment's URI, or its Lambda function. */
export type DeploymentAddress =
  { readonly uri: string } | { readonly arn: string; readonly assume_role_arn: string };

/** The options of a gradual release: either a fixed share, or steps that Stet advances through. */
export type GradualReleaseOptions = { readonly auto_rollback: boolean } & (
  | { readonly percent: number }
  | { readonly steps: readonly number[]; readonly step_time: string; readonly min_calls: number }
);

/**
 * Registers a deployment, with a gradual release if `release` is given.
 * @param isDryRun only discovers the deployment's services, without registering it
 */
export function registerDeployment(
  address: DeploymentAddress,
  release: GradualReleaseOptions | undefined,
  isDryRun: boolean,
): Promise<RegisteredDeployment> {
  const json = { ...address, ...(release && { release }), dry_run: isDryRun };
  return request(["deployments"], { method: "POST", json });
}

/** New code at an address, or a registered deployment by its id. */
export type ReplayCheckTarget =
  | DeploymentAddress
  | {
      readonly deployment: string;
      readonly services?: readonly string[];
      readonly from_deployment?: string;
      readonly sample?: number;
    };

/**
 * Replays unfinished invocations against some code, and runs no step. It replays a sample,
 * chosen from `invocations` if that is given.
 */
export function runReplayCheck(
  code: ReplayCheckTarget,
  invocations?: readonly string[],
): Promise<ReplayReport> {
  const json = { ...code, unfinished: true, ...(invocations && { invocations }) };
  return request(["stet", "replay"], { method: "POST", json });
}

export function getDeploymentDependents(signal: AbortSignal): Promise<CodeDependentsReport> {
  return request(["stet", "deployments", "needs"], { signal });
}

/** @param isForced removes the deployment even if it is still needed */
export function removeDeployment(id: string, isForced: boolean): Promise<void> {
  const query = { force: "true", require_drained: String(!isForced) };
  return request(["deployments", id], { method: "DELETE", query });
}
