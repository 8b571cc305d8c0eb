import { z } from "zod";
import { describeHandlerChanges } from "#core/api-types/handler-changes";
import type { RegisteredDeployment } from "#core/api-types/registry";
import { describeRelease } from "#runtime/releases/describe-release";
import { checkReregistration, findDeployment, type SchemaSnapshot } from "#runtime/schema/index";
import { currentReleaseOf } from "#runtime/schema/release-changes";
import { AdminError } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import {
  type AppliedRules,
  applyRulesOfRegistration,
  type RuleApplyServices,
  shouldApplyRules,
} from "../apply-rules.ts";
import type { RequestCaller } from "../code-needs.ts";
import { awaitObjectExpiryApplied, awaitServiceSettingsApplied } from "../declared-limits.ts";
import { deploymentAuthSchema, requireAudienceAllowed } from "../deployment-auth.ts";
import { deploymentServiceReplies } from "../deployment-body.ts";
import {
  additionalHeadersSchema,
  parseDeploymentConnection,
  requireReplayFlagSchema,
} from "../deployment-request.ts";
import { discoverDeployment, type RegistrationCaller } from "../discovery.ts";
import { changeWithExpiryForecast } from "../expiry-forecast.ts";
import { withCallsOnOldLimits } from "../missed-calls.ts";
import { releaseOptionsOf, releaseSchema } from "../release-request.ts";
import { requireReplaySuccess } from "../replay-check.ts";
import { type RouteReply, type RouteRequest, route } from "../route.ts";
import { connectionAuditDetails } from "../route-audit-details.ts";
import { requireValidSchedules, settleSchedules } from "../schedules/apply-declared.ts";
import { readRuleList, ruleListSchema } from "./rules.ts";

type Outcome = Awaited<ReturnType<AdminServices["registry"]["registerDeployment"]>>;

const bodySchema = z
  .object({
    uri: z.string().optional().describe("Absolute address of the deployment"),
    arn: z
      .string()
      .optional()
      .describe("In place of `uri`: a version or alias of a Lambda function"),
    assume_role_arn: z.string().nullish().describe("Role that nodes assume to call the function"),
    additional_headers: additionalHeadersSchema,
    metadata: z.record(z.string(), z.string()).default({}),
    use_http_11: z.boolean().default(false).describe("Use HTTP/1.1, in request/response mode"),
    breaking: z.boolean().default(false).describe("Allow incompatible changes"),
    force: z.boolean().nullish().describe("Overwrite a known deployment; implies breaking"),
    dry_run: z.boolean().default(false).describe("Discover and validate, but store nothing"),
    require_replay: requireReplayFlagSchema,
    release: releaseSchema.nullish().describe("Send only a share of new calls there at first"),
    auth: deploymentAuthSchema,
    apply_rules: z
      .boolean()
      .nullish()
      .describe("Set the declared stet.rules and stet.schedule; deletes schedules, but no rule"),
    rules: ruleListSchema
      .optional()
      .describe("With `apply_rules`: the rules of a rules file, which win for the same pattern"),
  })
  .refine((body) => body.rules === undefined || body.apply_rules === true, {
    error: "`rules` has no effect without `apply_rules`",
  })
  .refine((body) => body.uri !== undefined || body.arn !== undefined, {
    error: "missing field `uri`: the address of the deployment",
  });

export const registerDeploymentRoute = route({
  method: "POST",
  path: "/deployments",
  operationId: "create_deployment",
  access: "change",
  subject: "deployments",
  summary: "Register deployment",
  tag: "deployment",
  body: bodySchema,
  replies: {
    200: "The deployment was known: unchanged, or overwritten if forced",
    201: "The deployment was created and its services discovered",
  },
  errors: [400, 409, 422, 500, 503],
  bodySize: "lists",
  dryRun: { in: "body", as: "dry_run" },
  records: ({ body }) => ({
    ...connectionAuditDetails(body),
    force: body.force || undefined,
    apply_rules: body.apply_rules || undefined,
    ...body.release,
  }),

  async handle(request, services) {
    const { body, apiVersion } = request;
    const { registry } = services;
    const connection = parseDeploymentConnection(body);
    // Up to version 2 of the API, a registration replaces an existing deployment by default.
    const isForced = body.force ?? apiVersion === 2;
    const snapshot = registry.view();
    const known = findDeployment(snapshot.document, connection, registry.routingHeaders);
    const release = body.release ? releaseOptionsOf(body.release) : undefined;
    const appliesRules = shouldApplyRules(services, request, body.apply_rules);
    const given = { ofFile: readRuleList(body.rules ?? []), isDryRun: body.dry_run };
    if (known !== undefined && !isForced) {
      checkReregistration(snapshot.document, known, release);
      const unchanged = { outcome: "unchanged", deployment: known, snapshot } as const;
      refuseUnchanged(unchanged, apiVersion);
      const checked = body.require_replay && (await checkRegistered(services, known, request));
      if (appliesRules) await requireValidSchedules(services, { ...unchanged, before: snapshot });
      const applied = appliesRules
        ? await applyRulesOfRegistration(services, request, unchanged, given)
        : undefined;
      if (!body.dry_run) await awaitServiceSettingsApplied(services, known.services, snapshot);
      return complete({ ...unchanged, ...checked, before: snapshot, applied }, request, services);
    }
    requireAudienceAllowed(connection, request.identity, snapshot);
    const discovered = await discoverDeployment(services, connection, request);
    const check = { ...connection, discovered };
    const skipped_calls = body.require_replay
      ? await requireReplaySuccess(services, { ...check, keepsSchedules: !appliesRules }, request)
      : undefined;
    const registration = {
      ...connection,
      metadata: body.metadata,
      discovered,
      isForced,
      isBreakingAllowed: body.breaking,
      release,
    };
    // A dry run comes first, so that a deployment which the registry refuses changes no rule.
    const planned = appliesRules && (await registry.registerDeployment(registration, true));
    if (planned) await requireValidSchedules(services, { ...planned, before: snapshot });
    const applied = planned
      ? await applyRulesOfRegistration(services, request, planned, given)
      : undefined;
    const plan = { isDryRun: body.dry_run, names: discovered.services.map(({ name }) => name) };
    const { stored, ...outcome } = await changeWithExpiryForecast(
      services,
      plan,
      async (isDryRun) => {
        const done = await registry.registerDeployment(registration, isDryRun);
        // A deployment in a gradual release may later be promoted automatically, so forecast the
        // expiry of objects as if it were promoted now.
        const { id, isHeld } = done.deployment;
        const snapshot = isHeld ? registry.ifPromoted(done.snapshot, id) : done.snapshot;
        return { ...done, snapshot, stored: done.snapshot };
      },
    );
    services.noteDeploymentChange();
    if (!body.dry_run)
      await awaitServiceSettingsApplied(services, outcome.deployment.services, snapshot);
    if (!body.dry_run) await awaitObjectExpiryApplied(services, snapshot);
    const registered = { ...outcome, snapshot: stored, before: snapshot, skipped_calls, applied };
    refuseUnchanged(registered, apiVersion);
    return complete(registered, request, services);
  },
});

interface Registered extends Outcome, Pick<RegisteredDeployment, "expiry" | "skipped_calls"> {
  /** The registry of services and deployments as it was before this registration. */
  readonly before: SchemaSnapshot;
  readonly applied: AppliedRules | undefined;
  /** Names the changed handlers that a registration without `force` has left unregistered. */
  readonly unregistered?: string | undefined;
}

/**
 * Checks the code that now runs at a registered address. Completed calls are left out there: they
 * stand for calls that the old code might still start, and the old code is gone.
 */
async function checkRegistered(
  services: AdminServices,
  known: Outcome["deployment"],
  caller: RequestCaller & RegistrationCaller,
): Promise<Pick<Registered, "skipped_calls" | "unregistered">> {
  const connection = parseDeploymentConnection({}, known);
  const discovered = await discoverDeployment(services, connection, caller);
  const check = { ...connection, discovered, keepsSchedules: true };
  const changes = describeHandlerChanges(known.services, discovered.services);
  return {
    skipped_calls: await requireReplaySuccess(services, check, caller),
    unregistered: changes && `${changes}. To register them, set "force"`,
  };
}

/** Version 2 of the API refuses a registration that changes nothing. */
function refuseUnchanged({ outcome, deployment }: Outcome, apiVersion: number): void {
  if (outcome !== "unchanged" || apiVersion !== 2) return;
  const text = `Conflict: deployment ${deployment.id} already exists`;
  throw new AdminError("DEPLOYMENT_CONFLICT", text);
}

/** Sets the declared schedules, which is the last step, and builds the reply. */
async function complete(
  registered: Registered,
  request: RouteRequest<unknown, z.output<typeof bodySchema>>,
  services: RuleApplyServices,
): Promise<RouteReply> {
  const { outcome, deployment, snapshot, expiry, before, skipped_calls, applied } = registered;
  const { apiVersion } = request;
  const registration = { deployment, snapshot, before };
  const schedules = await settleSchedules(services, request, registration, applied !== undefined);
  const ofSignatures = await services.signatureWarningsFor?.(deployment);
  const warnings = [...(ofSignatures ?? []), ...(schedules.warnings ?? [])];
  if (registered.unregistered !== undefined) warnings.push(registered.unregistered);
  const release = currentReleaseOf(snapshot.document, deployment);
  const { rules } = applied ?? services.rules.view();
  const described = deploymentServiceReplies(deployment, snapshot, rules);
  return {
    status: outcome === "created" || (outcome === "overwritten" && apiVersion === 2) ? 201 : 200,
    headers: { location: `deployments/${deployment.id}` },
    json: {
      id: deployment.id,
      services: await withCallsOnOldLimits(services, described, { before, after: snapshot }),
      min_protocol_version: deployment.minProtocolVersion,
      max_protocol_version: deployment.maxProtocolVersion,
      sdk_version: deployment.sdkVersion,
      expiry,
      release: release && describeRelease(release),
      skipped_calls,
      rule_changes: applied?.changes,
      schedule_changes: schedules.changes,
      warnings: warnings.length > 0 ? warnings : undefined,
    } satisfies RegisteredDeployment,
  };
}
