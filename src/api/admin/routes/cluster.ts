import { z } from "zod";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { NODE_RPC_SERVICES } from "#base/service-table";
import { TOOL_REQUEST_SPECS } from "#base/tool-requests";
import type { StatusReply } from "#cluster";
import type { ClusterHealth, ClusterOverview } from "#core/api-types/server";
import { queryClusterPause, toClusterView } from "#core/cluster-status/index";
import { type ErrorCode, findErrorDefinition } from "#core/errors/index";
import { toolAuditFields } from "#security/audit/tool-audit-fields";
import { AdminError } from "../admin-error.ts";
import { type Route, route } from "../route.ts";

const STATUS_TIMEOUT_MS = 5_000;

const clusterHealth = route({
  method: "GET",
  path: "/cluster-health",
  operationId: "cluster_health",
  access: "read",
  subject: "cluster",
  summary: "Cluster state",
  tag: "cluster_health",
  replies: { 200: "Name and metadata members of the cluster" },
  errors: [503],
  records: "nothing",

  handle(_request, services) {
    const { clusterName: cluster_name, metadataMembers: members } = services.clusterHealth();
    return {
      status: 200,
      json: { cluster_name, metadata_cluster_health: { members } } satisfies ClusterHealth,
    };
  },
});

const clusterStatus = route({
  method: "GET",
  path: "/stet/cluster",
  operationId: "cluster_status",
  access: "read",
  subject: "cluster",
  summary: "See nodes and partitions, and what is wrong with them, as stet cluster status has it",
  tag: "cluster",
  replies: { 200: "The cluster" },
  errors: [503],
  records: "nothing",

  async handle({ signal }, { askService }) {
    const options = { signal, timeoutMs: STATUS_TIMEOUT_MS };
    const ask = async <Reply>(service: "cluster.status" | "cluster.held") =>
      decodeJson<Reply>(await askService(service, new Uint8Array(), options));
    const status = await ask<StatusReply>("cluster.status");
    return {
      status: 200,
      json: {
        ...toClusterView(status),
        ...(await queryClusterPause(status, ask)),
      } satisfies ClusterOverview,
    };
  },
});

const answeringNode = z.object({
  node: z.coerce.number().int().min(1).optional().describe("Id of the node that answers"),
});

/**
 * Exposes the node port's services for operator commands as admin routes, with the same responses.
 */
const operatorServices: readonly Route[] = [...NODE_RPC_SERVICES.values()]
  // Provisioning is left out, since a node that belongs to no cluster yet has no admin API.
  .filter(({ callers, name }) => callers === "tools" && name !== "cluster.provision")
  .map((service) =>
    route({
      method: "POST",
      path: `/stet/cluster/${service.name}`,
      operationId: service.name,
      access: service.access,
      subject: service.subject,
      summary: service.text,
      tag: "cluster",
      query: answeringNode,
      ...bodyOptionsOf(service.name),
      replies: { 200: "As the command reads it" },
      errors: [400, 404, 409, 503],
      records: ({ body, query: { node } }) => ({ ...toolAuditFields(service.name, body), node }),

      async handle({ body, query: { node }, signal }, { askService }) {
        const payload = encodeJson(body);
        const answer = askService(service.name, payload, { node, signal });
        const bytes = await answer.catch(refuse);
        return { status: 200, bytes, headers: { "content-type": "application/json" } };
      },
    }),
  );

/**
 * Returns the body schema, size limit and dry-run flag of the admin route for an RPC service, as
 * that service declares them for the node port.
 */
function bodyOptionsOf(service: string) {
  const { hasDryRun, isLarge } = TOOL_REQUEST_SPECS.get(service) ?? {};
  const shape = hasDryRun ? { isDryRun: z.boolean().nullish() } : {};
  return {
    body: z.looseObject(shape).describe("As the command sends it"),
    bodySize: isLarge ? "payloads" : "small",
    dryRun: hasDryRun && ({ in: "body", as: "isDryRun" } as const),
  } as const;
}

/** Rethrows a service's error with the same code and message as on the node port. */
function refuse(error: Error & { readonly code?: string }): never {
  const { code = "", message } = error;
  const isKnown = findErrorDefinition(code) !== undefined;
  throw new AdminError(isKnown ? (code as ErrorCode) : "INTERNAL", message, { cause: error });
}

export const clusterRoutes = [clusterHealth, clusterStatus, ...operatorServices];
