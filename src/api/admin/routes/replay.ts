import { z } from "zod";
import { REPLAY_NOTICE, REPLAY_SAMPLE_SIZE_MAX } from "#core/api-types/replay-check";
import { parseDeploymentId } from "#core/model/index";
import { deploymentNotFound, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { deploymentAuthSchema, requireAudienceAllowed } from "../deployment-auth.ts";
import { additionalHeadersSchema, parseDeploymentConnection } from "../deployment-request.ts";
import { discoverDeployment } from "../discovery.ts";
import { deploymentIdOf, invocationIdOf } from "../path-parameters.ts";
import { checkReplay, REPLAY_SAMPLE_SIZE_DEFAULT, type ReplayCheck } from "../replay-check.ts";
import { route } from "../route.ts";
import { addressWithoutQuery, connectionAuditDetails } from "../route-audit-details.ts";

const IDS_MAX = 1_000;

const bodySchema = z.strictObject({
  uri: z.string().optional().describe("Address of the new code; it need not be registered"),
  use_http_11: z.boolean().optional(),
  arn: z.string().optional().describe("In place of `uri`: a Lambda function with the new code"),
  assume_role_arn: z.string().nullish(),
  additional_headers: additionalHeadersSchema,
  auth: deploymentAuthSchema,
  deployment: z
    .string()
    .optional()
    .describe("In place of `uri`: a registered deployment, tried with the calls of the others"),
  replaces: z
    .string()
    .optional()
    .describe("The deployment that the new code will replace in place; lends it its settings"),
  from_deployment: z.string().optional().describe("Only the calls that run or ran on this one"),
  services: z.array(z.string()).optional().describe("All of the deployment if left out"),
  invocations: z.array(z.string()).min(1).max(IDS_MAX).optional().describe("Only these, by id"),
  unfinished: z
    .boolean()
    .optional()
    .describe(
      "False also replays completed calls. The default is true, unless `invocations` is set",
    ),
  keep_schedules: z
    .boolean()
    .default(false)
    .describe("Declared schedules need their handlers, as in a deploy without `apply_rules`"),
  sample: z
    .int()
    .min(1)
    .max(REPLAY_SAMPLE_SIZE_MAX)
    .default(REPLAY_SAMPLE_SIZE_DEFAULT)
    .describe("Calls to replay"),
});

export const replayCheckRoute = route({
  method: "POST",
  path: "/stet/replay",
  operationId: "replay_calls",
  // A replay check changes nothing, but needs write access because it makes the node send journals
  // to an address of the client's choice.
  access: "change",
  subject: "deployments",
  summary: "Check whether new code understands recorded calls",
  tag: "deployment",
  body: bodySchema,
  replies: { 200: "For each handler, how many calls were replayed, and where they would fail" },
  errors: [400, 404, 422, 429, 500],
  bodySize: "lists",
  records: ({ body }, { registry }) => ({
    target: [body.deployment],
    ...connectionAuditDetails(body),
    ...(body.deployment && {
      to: addressWithoutQuery(registry.view().storedDeployment(body.deployment)?.uri),
    }),
    replaces: body.replaces,
    from_deployment: body.from_deployment,
    services: body.services,
    invocations: body.invocations,
  }),

  async handle(request, services) {
    const { body } = request;
    const target = targetOf(body, services);
    requireAudienceAllowed(target, request.identity, services.registry.view());
    const discovered = await discoverDeployment(services, target, request);
    const known = discovered.services.map(({ name }) => name);
    const unknown = body.services?.find((name) => !known.includes(name));
    if (unknown !== undefined) {
      throw invalidField("services", `the deployment has ${known.join(", ")}, but no ${unknown}`);
    }
    const check = {
      ...target,
      discovered,
      count: body.sample,
      withCompleted: !(body.unfinished ?? body.invocations === undefined),
      ...(body.services && { services: body.services }),
      keepsSchedules: body.keep_schedules,
      onlyDeployment: onlyDeploymentOf(body),
      ids: body.invocations?.map((id) => invocationIdOf(id)),
    };
    const report = await checkReplay(services, check, request);
    return { status: 200, json: { ...report, notice: REPLAY_NOTICE } };
  },
});

/**
 * Parses `from_deployment`, which limits the check to one deployment's calls. The id need not be
 * registered, since a removed deployment may still have calls.
 */
function onlyDeploymentOf({ from_deployment: id }: z.output<typeof bodySchema>) {
  if (id === undefined) return undefined;
  const parsed = parseDeploymentId(id);
  if (!parsed.ok) throw invalidField("from_deployment", parsed.error);
  return parsed.value;
}

function targetOf(
  body: z.output<typeof bodySchema>,
  { registry }: AdminServices,
): Omit<ReplayCheck, "discovered"> {
  if ([body.uri, body.arn, body.deployment].filter((each) => each !== undefined).length !== 1) {
    throw invalidField("uri", "give either the address of new code, or `deployment` with an id");
  }
  if (body.deployment !== undefined && body.replaces !== undefined) {
    throw invalidField("replaces", "it needs the address of the new code, and not `deployment`");
  }
  const named = body.deployment ?? body.replaces;
  if (named === undefined) return parseDeploymentConnection(body);
  const id = deploymentIdOf(named);
  const stored = registry.view().storedDeployment(id);
  if (stored === undefined) throw deploymentNotFound(id);
  if (body.replaces !== undefined)
    return { ...parseDeploymentConnection(body, stored), replaces: id };
  const { uri, secretUri, httpVersion, lambda, googleAuth, additionalHeaders } = stored;
  return {
    uri,
    secretUri,
    httpVersion,
    lambda,
    googleAuth,
    additionalHeaders,
    // A call that the client names is checked even if it is on this deployment already.
    exceptDeployment: body.invocations === undefined ? id : undefined,
  };
}
