/**
 * Finds the calls, schedules and subscriptions that still need a deployment's code. The result is
 * used for replay checks, to report whether a deployment is drained, and before removing it.
 */

import { parseSink, SINK_WILDCARD } from "#connectors/subscriptions/sink";
import {
  CODE_DEPENDENT_KINDS,
  type CodeDependents,
  type CodeDependentsReport,
  type DeploymentDrainStatus,
  formatDependentCount,
} from "#core/api-types/replay-check";
import { CODE_SCHEDULE_SET } from "#core/api-types/schedules";
import {
  type DeploymentId,
  type InvocationId,
  isEventService,
  type ServiceType,
} from "#core/model/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { activeDeploymentIdsOf } from "#runtime/schema/latest-services";
import type { RemovalCheck } from "#runtime/schema/schema-registry";
import { AdminError } from "./admin-error.ts";
import type { AdminServices } from "./admin-services.ts";
import { createRowQuery } from "./ask-rows.ts";
import type { RouteRequest } from "./route.ts";

export type RequestCaller = Pick<RouteRequest<unknown, unknown>, "identity" | "signal">;

/**
 * A count of the calls, schedules or subscriptions that target one handler. It is later attributed
 * to the deployment that will serve them.
 */
interface Demand
  extends Pick<
    CodeDependents,
    "kind" | "service" | "handler" | "count" | "example" | "is_declared"
  > {
  /** The deployment on which the call has recorded steps, or on which its attempt is running. */
  readonly pinned?: DeploymentId | undefined;
  /** The service's type at the time when the call was accepted. */
  readonly type?: ServiceType | undefined;
}

/**
 * Returns the deployment that the invoker will choose for a call's next attempt. That may be an
 * older or a removed deployment, if the newest deployment lacks the handler.
 */
export function deploymentForNextAttempt(
  schema: SchemaSnapshot,
  { service, handler, pinned }: Pick<Demand, "service" | "handler" | "pinned">,
): DeploymentId | undefined {
  return pinned ?? schema.forAcceptedCalls.resolveHandler(service, handler)?.deploymentId;
}

/**
 * Reports the calls, schedules and subscriptions that still need each deployment, and the resulting
 * state of each deployment.
 *
 * @param ids if given, only these calls count, and no schedules or subscriptions
 */
export async function findDeploymentDependents(
  services: AdminServices,
  caller: RequestCaller,
  ids?: readonly InvocationId[],
): Promise<CodeDependentsReport> {
  // Read schedules and subscriptions first, so that a call that they make in the meantime is
  // counted too.
  const sources = ids === undefined ? await findSources(services, caller) : [];
  const demands = [...(await findCalls(services, caller, ids)), ...sources];
  const schema = services.registry.view();
  const resolved = demands
    .filter(({ service }) => !isEventService(service))
    .map((demand) => resolveNeed(schema, demand));
  const same = Map.groupBy(resolved, ({ count, example, ...rest }) => JSON.stringify(rest));
  const needs = [...same.values()].map((all) => ({
    ...(all[0] as CodeDependents),
    count: sumOf(all),
  }));
  const active = activeDeploymentIdsOf(schema.document);
  const byDeployment = Map.groupBy(needs, ({ deployment }) => deployment);
  const deployments = schema.document.deployments.map(({ id }) =>
    stateOf(id, active.has(id), byDeployment.get(id) ?? []),
  );
  return { deployments, needs };
}

/**
 * Refuses to remove deployments that take new calls, or that calls, schedules or subscriptions
 * still need. Unknown ids pass.
 * @returns the check for the write, since a rollback may make a deployment active again meanwhile
 * @throws AdminError `DEPLOYMENT_IN_USE`
 */
export async function requireDeploymentsDrained(
  services: AdminServices,
  caller: RequestCaller,
  ids: readonly string[],
): Promise<RemovalCheck> {
  const { deployments } = await findDeploymentDependents(services, caller);
  const reasons = deployments
    .filter(({ id, state }) => state !== "Drained" && ids.includes(id))
    .map(({ id, state, needed_by: needs }) =>
      state === "Active" ? `${id} takes new calls` : `${id} is needed by ${needs}`,
    );
  refuseRemoval(reasons);
  return (document) => {
    const active = activeDeploymentIdsOf(document);
    refuseRemoval(ids.filter((id) => active.has(id)).map((id) => `${id} takes new calls`));
  };
}

function refuseRemoval(reasons: readonly string[]): void {
  if (reasons.length === 0) return;
  throw new AdminError("DEPLOYMENT_IN_USE", `Nothing was removed: ${reasons.join("; ")}`);
}

async function findCalls(
  { introspection }: AdminServices,
  { signal }: RequestCaller,
  ids: readonly InvocationId[] | undefined,
): Promise<readonly Demand[]> {
  if (introspection === undefined) {
    throw new AdminError("QUERY_UNAVAILABLE", "Counting calls needs a node that answers SQL");
  }
  const named = ids === undefined ? "" : `AND id IN ('${ids.join("', '")}')`;
  const ask = createRowQuery(introspection, signal);
  const groups = "kind, service, handler, type, pinned, attempted";
  const rows = await ask<Demand & { readonly attempted: Demand["pinned"] }>(
    `SELECT ${groups}, count(*) AS count, min(id) AS example FROM (` +
      "SELECT id, target_service_name AS service, target_handler_name AS handler, " +
      "replace(target_service_ty, '_', '-') AS type, pinned_deployment_id AS pinned, " +
      "CASE WHEN status = 'running' THEN last_attempt_deployment_id END AS attempted, " +
      "CASE WHEN journal_size > 1 THEN 'running' WHEN status = 'scheduled' THEN 'delayed' " +
      `ELSE 'queued' END AS kind FROM sys_invocation WHERE status <> 'completed' ${named}` +
      `) AS calls GROUP BY ${groups} ORDER BY service, handler, kind`,
  );
  // A call that was moved during a step needs both deployments until that step ends.
  return rows.flatMap(({ pinned, attempted, ...demand }) =>
    [...new Set([pinned ?? attempted, attempted ?? pinned])].map((id) => ({
      ...demand,
      pinned: id,
    })),
  );
}

/** Finds the schedules and subscriptions that will make calls, including paused ones. */
async function findSources(
  { schedules, subscriptions }: AdminServices,
  { identity }: RequestCaller,
): Promise<readonly Demand[]> {
  const found = new Map<string, Demand>();
  const add = (demand: Omit<Demand, "count">): void => {
    const name = `${demand.kind} ${demand.service}/${demand.handler} ${demand.is_declared}`;
    const known = found.get(name) ?? { ...demand, count: 0 };
    found.set(name, { ...known, count: known.count + 1 });
  };
  for await (const page of schedules({})) {
    for (const { definition, next, pause, backfill, waiting } of page) {
      if ((next ?? pause ?? backfill ?? waiting[0]) === undefined) continue;
      const { service, handler } = definition.call;
      const is_declared = definition.set === CODE_SCHEDULE_SET || undefined;
      add({ kind: "schedule", service, handler, example: definition.name, is_declared });
    }
  }
  // List subscriptions only for unrestricted tokens, since tokens with access restrictions must not
  // see them.
  for (const { id, sink } of identity.limits === undefined ? await subscriptions.list() : []) {
    const target = parseSink(sink);
    // Skip subscriptions with the handler `*`, because each ingested record selects its own
    // handler.
    if (target.handler !== SINK_WILDCARD) add({ kind: "subscription", ...target, example: id });
  }
  return [...found.values()];
}

function resolveNeed(schema: SchemaSnapshot, demand: Demand): CodeDependents {
  const { kind, service, handler, type, count, example, is_declared } = demand;
  const stored = schema.storedDeployment(deploymentForNextAttempt(schema, demand) ?? "");
  const registeredType = stored?.services.find(({ name }) => name === service)?.type;
  const target = { service_type: type ?? registeredType ?? null, deployment: stored?.id ?? null };
  return { kind, service, handler, ...target, count: Number(count), example, is_declared };
}

function stateOf(
  id: string,
  isActive: boolean,
  needs: readonly CodeDependents[],
): DeploymentDrainStatus {
  const countOf = (...kinds: readonly string[]) =>
    sumOf(needs.filter(({ kind }) => kinds.includes(kind)));
  const present = CODE_DEPENDENT_KINDS.filter((kind) => countOf(kind) > 0);
  const old = needs.length > 0 ? "Draining" : "Drained";
  return {
    id,
    state: isActive ? "Active" : old,
    invocations: countOf("running", "queued", "delayed"),
    needed_by: present.map((kind) => formatDependentCount(kind, countOf(kind))).join(", "),
  };
}

function sumOf(needs: readonly CodeDependents[]): number {
  return needs.reduce((sum, { count }) => sum + count, 0);
}
