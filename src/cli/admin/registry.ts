/** Reads deployments and services from the admin API. */
import { urlPath } from "#base/url-path";
import type {
  DeploymentList,
  DeploymentReply,
  ServiceList,
  ServiceReply,
} from "#core/api-types/registry";
import type { AdminClient } from "./admin-client.ts";

const KINDS = { Service: "service", VirtualObject: "virtual object", Workflow: "workflow" };

export function serviceKindOf({ ty }: Pick<ServiceReply, "ty">): string {
  return KINDS[ty];
}

export function deploymentAddressOf({ uri, arn }: DeploymentReply): string {
  return uri ?? arn ?? "-";
}

export async function readDeployments(client: AdminClient): Promise<readonly DeploymentReply[]> {
  const answer = await client.call<DeploymentList>("/deployments");
  return answer.deployments;
}

export async function readServices(client: AdminClient): Promise<readonly ServiceReply[]> {
  const answer = await client.call<ServiceList>("/services");
  return answer.services.toSorted((left, right) => (left.name < right.name ? -1 : 1));
}

export function readService(client: AdminClient, name: string): Promise<ServiceReply> {
  return client.call<ServiceReply>(urlPath`/services/${name}`);
}

export function readDeployment(
  client: AdminClient,
  id: string,
): Promise<DeploymentReply<ServiceReply>> {
  return client.call(urlPath`/deployments/${id}`);
}

export function handlerTableRows(service: Pick<ServiceReply, "handlers">): readonly string[][] {
  return service.handlers.map((each) => [
    each.name,
    each.input_description,
    each.output_description,
  ]);
}
