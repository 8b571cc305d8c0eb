import { z } from "zod";
import { AdminError, deploymentNotFound } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { awaitObjectExpiryApplied, awaitServiceSettingsApplied } from "../declared-limits.ts";
import { deploymentAuthSchema, requireAudienceAllowed } from "../deployment-auth.ts";
import { deploymentDetails } from "../deployment-body.ts";
import {
  additionalHeadersSchema,
  parseDeploymentConnection,
  requireReplayFlagSchema,
} from "../deployment-request.ts";
import { discoverDeployment } from "../discovery.ts";
import { changeWithExpiryForecast } from "../expiry-forecast.ts";
import { withCallsOnOldLimits } from "../missed-calls.ts";
import { deploymentIdOf } from "../path-parameters.ts";
import { requireReplaySuccess } from "../replay-check.ts";
import { type RouteReply, type RouteRequest, route } from "../route.ts";
import { connectionAuditDetails } from "../route-audit-details.ts";

const bodySchema = z.object({
  uri: z.string().nullish().describe("New address"),
  use_http_11: z.boolean().nullish(),
  arn: z.string().nullish().describe("New Lambda function"),
  assume_role_arn: z.string().nullish().describe("New role; a new `arn` needs it again"),
  additional_headers: additionalHeadersSchema.describe("Replaces all headers"),
  auth: deploymentAuthSchema,
  overwrite: z.boolean().default(false).describe("Replace the services too, in place"),
  dry_run: z.boolean().default(false),
  require_replay: requireReplayFlagSchema,
});

const definition = {
  path: "/deployments/{deployment}",
  summary: "Update deployment",
  tag: "deployment",
  body: bodySchema,
  replies: { 200: "The updated deployment" },
  errors: [400, 404, 409, 422, 500],
};

export const updateDeploymentRoute = route({
  ...definition,
  method: "PATCH",
  operationId: "update_deployment",
  access: "change",
  subject: "deployments",
  bodySize: "lists",
  dryRun: { in: "body", as: "dry_run" },
  records: ({ body }) => ({
    ...connectionAuditDetails(body),
    overwrite: body.overwrite || undefined,
  }),
  handle(request, services) {
    return update(request, services);
  },
});

/**
 * The form of `PATCH /deployments/{deployment}` in version 2 of the API. Later versions refuse it.
 */
export const putDeploymentRoute = route({
  ...definition,
  method: "PUT",
  operationId: "update_deployment_deprecated",
  access: "change",
  subject: "deployments",
  bodySize: "lists",
  dryRun: { in: "body", as: "dry_run" },
  records: ({ body }) => ({
    ...connectionAuditDetails(body),
    overwrite: body.overwrite || undefined,
  }),
  handle(request, services) {
    if (request.apiVersion > 2) {
      const headers = { allow: "GET,HEAD,PATCH,DELETE" };
      const message = "PUT deployment is deprecated, use PATCH instead";
      throw new AdminError("METHOD_NOT_ALLOWED", message, { headers });
    }
    return update(request, services);
  },
});

async function update(
  request: RouteRequest<unknown, z.output<typeof bodySchema>>,
  services: AdminServices,
): Promise<RouteReply> {
  const { params, body } = request;
  const { registry } = services;
  const id = deploymentIdOf(params["deployment"]);
  const snapshot = registry.view();
  const { rules } = services.rules.view();
  const present = snapshot.storedDeployment(id);
  if (present === undefined) throw deploymentNotFound(id);
  const fields = [body.uri, body.use_http_11, body.arn, body.assume_role_arn, body.auth];
  const isChange = [...fields, body.additional_headers].some((each) => (each ?? null) !== null);
  // Without new connection settings nothing changes, so `overwrite` has no effect either.
  const unchanged = deploymentDetails(present, snapshot, { rules });
  if (!isChange && !body.require_replay) return { status: 200, json: unchanged };
  const connection = parseDeploymentConnection(body, present);
  requireAudienceAllowed(connection, request.identity, snapshot);
  const discovered = await discoverDeployment(services, connection, request);
  // Replay only this deployment's calls, since the update does not affect those of other
  // deployments.
  const calls = {
    onlyDeployment: id,
    keepsSchedules: true,
    services: present.services.map(({ name }) => name),
  };
  const skipped_calls = body.require_replay
    ? await requireReplaySuccess(services, { ...connection, discovered, ...calls }, request)
    : undefined;
  if (!isChange) return { status: 200, json: { ...unchanged, skipped_calls } };
  const change = { ...connection, id, discovered, isOverwriting: body.overwrite };
  const plan = { isDryRun: body.dry_run, names: discovered.services.map(({ name }) => name) };
  const updated = await changeWithExpiryForecast(services, plan, (isDryRun) =>
    registry.updateDeployment(change, isDryRun),
  );
  if (!body.dry_run)
    await awaitServiceSettingsApplied(services, updated.deployment.services, snapshot);
  if (!body.dry_run) await awaitObjectExpiryApplied(services, snapshot);
  const details = deploymentDetails(updated.deployment, updated.snapshot, { rules });
  const changed = { before: snapshot, after: updated.snapshot };
  const described = await withCallsOnOldLimits(services, details.services, changed);
  const warnings = await services.signatureWarningsFor?.(updated.deployment);
  const json = { ...details, services: described, expiry: updated.expiry, skipped_calls, warnings };
  return { status: 200, json };
}
