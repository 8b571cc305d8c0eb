/** Services and deployments, as the admin API answers them. */

import type { NeedsReport, ReplayReport } from "#core/api-types/replay-check";
import type { HandlerSteps, ServiceSettings } from "#core/api-types/views";
import { request } from "./client.ts";

export interface Handler {
  readonly name: string;
  readonly ty?: "Exclusive" | "Shared" | "Workflow" | null;
  readonly public: boolean;
  readonly documentation?: string | null;
  readonly input_description: string;
  readonly output_description: string;
  readonly input_json_schema?: unknown;
}

/** A service with its settings, which are the other members. */
export interface Service extends Readonly<Record<string, unknown>> {
  readonly name: string;
  readonly ty: "Service" | "VirtualObject" | "Workflow";
  readonly handlers: readonly Handler[];
  readonly deployment_id: string;
  readonly revision: number;
  readonly public: boolean;
  readonly documentation?: string | null;
}

export interface Deployment {
  readonly id: string;
  /** A Lambda function has `arn` instead. */
  readonly uri?: string;
  readonly arn?: string;
  readonly assume_role_arn?: string;
  readonly created_at: string;
  readonly min_protocol_version: number;
  readonly max_protocol_version: number;
  readonly sdk_version?: string | null;
  readonly services: readonly { readonly name: string; readonly revision: number }[];
}

export async function listServices(signal: AbortSignal): Promise<readonly Service[]> {
  type Answer = { readonly services: readonly Service[] };
  const { services } = await request<Answer>(["services"], { signal });
  return services.toSorted((left, right) => left.name.localeCompare(right.name));
}

export function getService(name: string, signal: AbortSignal): Promise<Service> {
  return request(["services", name], { signal });
}

export function getHandlerSteps(
  service: string,
  handler: string,
  signal: AbortSignal,
): Promise<HandlerSteps> {
  return request(["stet", "services", service, "handlers", handler, "steps"], { signal });
}

export function getSettings(service: string, signal: AbortSignal): Promise<ServiceSettings> {
  return request(["stet", "services", service, "settings"], { signal });
}

export function changeSetting(
  service: string,
  name: string,
  value: string | number | boolean,
): Promise<unknown> {
  return request(["services", service], { method: "PATCH", json: { [name]: value } });
}

/** The newest first. */
export async function listDeployments(signal: AbortSignal): Promise<readonly Deployment[]> {
  type Answer = { readonly deployments: readonly Deployment[] };
  const { deployments } = await request<Answer>(["deployments"], { signal });
  return deployments.toSorted((left, right) => (left.created_at < right.created_at ? 1 : -1));
}

/** Where a deployment is, or which Lambda function it is. */
export type Address =
  | { readonly uri: string }
  | { readonly arn: string; readonly assume_role_arn: string };

/** @param isDryRun only asks the deployment what it has */
export function registerDeployment(
  address: Address,
  isDryRun: boolean,
): Promise<{ readonly id: string; readonly services: readonly Service[] }> {
  return request(["deployments"], { method: "POST", json: { ...address, dry_run: isDryRun } });
}

/** New code at an address, or a registered deployment by its id. */
export type ReplayedCode =
  | Address
  | { readonly deployment: string; readonly services?: readonly string[] };

/** Replays unfinished runs against some code, without effects: all, or those that are named. */
export function replayCalls(
  code: ReplayedCode,
  invocations?: readonly string[],
): Promise<ReplayReport> {
  const json = { ...code, unfinished: true, ...(invocations && { invocations }) };
  return request(["stet", "replay"], { method: "POST", json });
}

export function getNeeds(signal: AbortSignal): Promise<NeedsReport> {
  return request(["stet", "deployments", "needs"], { signal });
}

/** @param isForced also if something needs it */
export function removeDeployment(id: string, isForced: boolean): Promise<void> {
  const query = { force: "true", require_drained: String(!isForced) };
  return request(["deployments", id], { method: "DELETE", query });
}
