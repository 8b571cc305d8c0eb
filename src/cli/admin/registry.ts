/** Deployments and services as the admin API describes them. */
import { urlPath } from "#base/url-path";
import type { AdminClient } from "./admin-client.ts";

export interface DeploymentReply {
  readonly type?: string;
  readonly id: string;
  readonly uri?: string;
  readonly arn?: string;
  readonly assume_role_arn?: string;
  readonly compression?: string;
  readonly protocol_type?: string;
  readonly http_version?: string;
  readonly created_at: string;
  readonly min_protocol_version: number;
  readonly max_protocol_version: number;
  readonly sdk_version?: string;
  readonly additional_headers?: Readonly<Record<string, string>>;
  readonly metadata?: Readonly<Record<string, string>>;
  /** With their handlers in the answer for one deployment, without them in lists. */
  readonly services: readonly (Partial<ServiceReply> & {
    readonly name: string;
    readonly revision: number;
  })[];
}

export interface HandlerReply {
  readonly name: string;
  readonly ty?: string;
  readonly public?: boolean;
  readonly documentation?: string;
  readonly input_description: string;
  readonly output_description: string;
}

export interface ServiceReply {
  readonly name: string;
  readonly ty: "Service" | "VirtualObject" | "Workflow";
  readonly handlers: readonly HandlerReply[];
  readonly deployment_id: string;
  readonly revision: number;
  readonly public: boolean;
  readonly documentation?: string;
  readonly [setting: string]: unknown;
}

const KINDS = { Service: "service", VirtualObject: "virtual object", Workflow: "workflow" };

export function kindOf({ ty = "Service" }: Partial<Pick<ServiceReply, "ty">>): string {
  return KINDS[ty];
}

export function addressOf({ uri, arn }: DeploymentReply): string {
  return uri ?? arn ?? "-";
}

export async function readDeployments(client: AdminClient): Promise<readonly DeploymentReply[]> {
  const answer = await client.call<{ readonly deployments: readonly DeploymentReply[] }>(
    "/deployments",
  );
  return answer.deployments;
}

export async function readServices(client: AdminClient): Promise<readonly ServiceReply[]> {
  const answer = await client.call<{ readonly services: readonly ServiceReply[] }>("/services");
  return answer.services.toSorted((left, right) => (left.name < right.name ? -1 : 1));
}

export function readService(client: AdminClient, name: string): Promise<ServiceReply> {
  return client.call<ServiceReply>(urlPath`/services/${name}`);
}

export function readDeployment(client: AdminClient, id: string): Promise<DeploymentReply> {
  return client.call<DeploymentReply>(urlPath`/deployments/${id}`);
}

export function handlerRows(service: Pick<ServiceReply, "handlers">): readonly string[][] {
  return service.handlers.map((each) => [
    each.name,
    each.input_description,
    each.output_description,
  ]);
}
