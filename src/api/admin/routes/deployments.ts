import { z } from "zod";
import type { DeploymentList } from "#core/api-types/registry";
import { parseDeploymentId } from "#core/model/index";
import type { Identity } from "#security/auth/identity";
import { mayUseOperation } from "#security/permissions/roles";
import { deploymentNotFound, forceRequiredError } from "../admin-error.ts";
import { batchIdsSchema, checkBatchSize } from "../batch.ts";
import { findDeploymentDependents, requireDeploymentsDrained } from "../code-needs.ts";
import { awaitObjectExpiryApplied } from "../declared-limits.ts";
import { deploymentDetails, deploymentSummary } from "../deployment-body.ts";
import { deploymentIdOf, invocationIdOf } from "../path-parameters.ts";
import { queryBooleanSchema } from "../request-body.ts";
import { route } from "../route.ts";

const about = { subject: "deployments", tag: "deployment" } as const;

const REQUIRE_DRAINED = "In place of `force`: refuse if it takes new calls, or anything needs it";

export const listDeploymentsRoute = route({
  ...about,
  method: "GET",
  path: "/deployments",
  operationId: "list_deployments",
  access: "read",
  keepsLimits: true,
  summary: "List deployments",
  replies: { 200: "All registered deployments" },
  records: "nothing",

  handle({ identity }, { registry }) {
    const snapshot = registry.view();
    const shown = snapshot.document.deployments.map((each) =>
      deploymentSummary(each, snapshot, hidesHeadersFrom(identity)),
    );
    return { status: 200, json: { deployments: shown } satisfies DeploymentList };
  },
});

export const getDeploymentRoute = route({
  ...about,
  method: "GET",
  path: "/deployments/{deployment}",
  operationId: "get_deployment",
  access: "read",
  keepsLimits: true,
  summary: "Get deployment",
  replies: { 200: "The deployment with its services" },
  errors: [400, 404],
  records: "nothing",

  handle({ params, identity }, { registry }) {
    const id = deploymentIdOf(params["deployment"]);
    const snapshot = registry.view();
    const deployment = snapshot.storedDeployment(id);
    if (deployment === undefined) throw deploymentNotFound(id);
    return {
      status: 200,
      json: deploymentDetails(deployment, snapshot, { hidesSecrets: hidesHeadersFrom(identity) }),
    };
  },
});

export const deploymentDependentsRoute = route({
  ...about,
  method: "GET",
  path: "/stet/deployments/needs",
  operationId: "list_deployment_needs",
  access: "read",
  keepsLimits: true,
  summary: "List the calls, schedules and subscriptions that need each deployment",
  query: z.object({ ids: z.string().optional().describe("Only these invocations, with commas") }),
  replies: { 200: "The state of each deployment, and what needs which of its handlers" },
  errors: [400, 503],
  records: "nothing",

  async handle(request, services) {
    const ids = request.query.ids?.split(",").map((id) => invocationIdOf(id));
    return { status: 200, json: await findDeploymentDependents(services, request, ids) };
  },
});

export const deleteDeploymentRoute = route({
  ...about,
  method: "DELETE",
  path: "/deployments/{deployment}",
  operationId: "delete_deployment",
  access: "change",
  summary: "Delete deployment",
  query: z.object({
    force: queryBooleanSchema(),
    require_drained: queryBooleanSchema().describe(REQUIRE_DRAINED),
  }),
  replies: { 202: "Removed for new calls; those accepted before still finish there" },
  errors: [400, 404, 409, 501, 503],
  records: "path",

  async handle(request, services) {
    const { params, query } = request;
    const { registry, noteDeploymentChange } = services;
    const id = deploymentIdOf(params["deployment"]);
    if (query.require_drained !== true && query.force !== true) throw forceRequiredError();
    const check = query.require_drained
      ? await requireDeploymentsDrained(services, request, [id])
      : undefined;
    const before = registry.view();
    await registry.deleteDeployment(id, check);
    noteDeploymentChange();
    await awaitObjectExpiryApplied(services, before);
    return { status: 202 };
  },
});

export const bulkDeleteDeploymentsRoute = route({
  ...about,
  method: "POST",
  path: "/deployments/bulk-delete",
  operationId: "bulk_delete_deployments",
  access: "change",
  summary: "Delete deployments",
  body: z.object({
    deployment_ids: batchIdsSchema(parseDeploymentId),
    force: z.boolean().default(false).describe("Has to be true"),
    require_drained: z.boolean().default(false).describe(REQUIRE_DRAINED),
  }),
  refusesBodyIn: "json",
  replies: { 200: "What was removed, and what was not with the reason" },
  errors: [400, 409, 501, 503],
  bodySize: "lists",
  records: ({ body }) => ({ target: [body.deployment_ids] }),

  async handle(request, services) {
    const { body } = request;
    const { registry, noteDeploymentChange } = services;
    const ids = [...new Set(body.deployment_ids)];
    if (ids.length === 0) return { status: 200, json: { succeeded: [], failed: [] } };
    if (!body.force && !body.require_drained) throw forceRequiredError();
    checkBatchSize(body.deployment_ids);
    const check = body.require_drained
      ? await requireDeploymentsDrained(services, request, ids)
      : undefined;
    const before = registry.view();
    const removed = await registry.deleteDeployments(ids, check);
    noteDeploymentChange();
    await awaitObjectExpiryApplied(services, before);
    const failed = ids
      .filter((id) => !removed.has(id))
      .map((id) => ({
        deployment_id: id,
        reason: "not_found",
        error: deploymentNotFound(id).message,
      }));
    return { status: 200, json: { succeeded: [...removed], failed } };
  },
});

/**
 * Whether a deployment's header values are hidden from a client. Only unrestricted clients that may
 * change deployments see them, since those could change the address and receive the headers anyway.
 */
function hidesHeadersFrom({ roles, limits }: Identity): boolean {
  return limits !== undefined || !mayUseOperation(roles, deleteDeploymentRoute.operation);
}
