/**
 * Sets the schedules that a deployment declares, as a part of its registration.
 *
 * The registration checks them before it stores anything, and writes them after the deployment, so
 * that no schedule calls code which is not there yet. A write changes a schedule in place, which
 * keeps its pause and its due call. A repeated registration completes one that has failed halfway.
 */
import type { RuleChange } from "#core/api-types/registry";
import { CODE_SCHEDULE_SET } from "#core/api-types/schedules";
import type { SchemaSnapshot, StoredDeployment } from "#runtime/schema/index";
import { hasDeclaredSchedules } from "#runtime/schema/service-schedules";
import { printAuditFields } from "#security/audit/audit-fields";
import { NO_AUDIT } from "#security/audit/no-audit";
import { AdminError } from "../admin-error.ts";
import type { RuleApplyServices as Services } from "../apply-rules.ts";
import { toAdminError } from "../error-mapping.ts";
import type { RouteRequest } from "../route.ts";
import { PUT_SCHEDULE_SET_OPERATION } from "../routes/schedules.ts";
import { continuationMsOf, drainedUpToMs } from "./drained.ts";
import {
  type DeclaredPlan,
  describeUnapplied,
  isWrite,
  planDeploymentSchedules,
  type ScheduleStep,
} from "./plan-declared.ts";
import { changeSchedule, putSchedule } from "./stored-schedules.ts";
import { writeSchedules } from "./write-many.ts";

type Request = RouteRequest<unknown, { readonly dry_run: boolean }>;

interface Registration {
  readonly deployment: StoredDeployment;
  /** The registry with the deployment. */
  readonly snapshot: SchemaSnapshot;
  readonly before: SchemaSnapshot;
}

export interface ScheduleReport {
  readonly changes?: readonly RuleChange[];
  readonly warnings?: readonly string[];
}

const LINES_MAX = 20;
/** Several workers may register the same code at once, and refuse each other's writes. */
const TRIES_MAX = 5;
const TRY_AGAIN_MS = 100;
/** A registration that sets no schedule waits this long for partitions without a leader. */
const OPTIONAL_READ_MS = 3_000;
const UNREAD = "Stet could not compare the stored schedules with the code. Register it again later";
const IN_RELEASE = "the release is running. Register with --apply-rules again after the promotion";

/** @throws AdminError if a declared schedule is invalid, or its name is taken */
export async function requireValidSchedules(
  services: Services,
  registration: Registration,
): Promise<void> {
  if (hasDeclaredSchedules([registration.deployment]))
    refuseProblems(await plan(services, registration));
}

/**
 * Sets the schedules of a stored deployment if `isApplying`, and otherwise warns of differences.
 * @throws AdminError that says that the deployment is registered
 */
export async function settleSchedules(
  services: Services,
  request: Request,
  registration: Registration,
  isApplying: boolean,
): Promise<ScheduleReport> {
  const { deployment, before } = registration;
  const isInUse = hasDeclaredSchedules([deployment, ...before.document.deployments]);
  if (!isApplying && !isInUse) return {};
  if (!isApplying || !isInUse) {
    // Even if no code declares a schedule, a deploy without the flag may have left one behind.
    const timeout = services.pause(OPTIONAL_READ_MS).then(() => undefined);
    const found = await Promise.race([plan(services, registration), timeout]).catch(() => {});
    if (found === undefined) return { warnings: [UNREAD] };
    if (!isApplying) return { warnings: warningsOf(found) };
    if (found.steps.length === 0) return { changes: [] };
  }
  const steps =
    request.body.dry_run || deployment.isHeld === true
      ? (await plan(services, registration)).steps
      : await apply(services, request, registration);
  return { changes: steps.map(({ change }) => change) };
}

function warningsOf(found: DeclaredPlan): readonly string[] {
  const remedy = found.problems.length > 0 ? "" : ". Register the deployment with --apply-rules";
  return bounded(describeUnapplied(found).map((text) => `${text}${remedy}`));
}

/** A gradual release changes no schedule, since its calls reach the old code too. */
async function plan(
  services: Services,
  { deployment, snapshot, before }: Registration,
): Promise<DeclaredPlan> {
  if (deployment.isHeld !== true)
    return planDeploymentSchedules(services, deployment, snapshot, before);
  const promoted = services.registry.ifPromoted(snapshot, deployment.id);
  const { steps, problems } = await planDeploymentSchedules(services, deployment, promoted, before);
  const keep = ({ change: { name }, stored }: ScheduleStep): ScheduleStep => {
    return { change: { name, change: "kept", reason: IN_RELEASE }, stored };
  };
  return { steps: steps.map((step) => (isWrite(step) ? keep(step) : step)), problems };
}

async function apply(services: Services, request: Request, { deployment, before }: Registration) {
  const { registry, pause } = services;
  for (let tries = 1; ; tries++) {
    try {
      const snapshot = await registry.latest();
      const current = snapshot.storedDeployment(deployment.id) ?? deployment;
      const found = await plan(services, { deployment: current, snapshot, before });
      // The schedules of a service that was registered meanwhile would seem to have no owner.
      if ((await registry.latest()).version !== snapshot.version)
        throw new AdminError("SCHEDULE_CONFLICT", "Other registrations are running");
      refuseProblems(found);
      await write(services, request, deployment, found.steps.filter(isWrite));
      return found.steps;
    } catch (cause) {
      const error = toAdminError(cause);
      if (error === undefined) throw cause;
      if (error.code !== "SCHEDULE_CONFLICT" || tries === TRIES_MAX) {
        const text = `${deployment.id} is registered, but not all of its schedules are set`;
        const { code, message, headers } = error;
        throw new AdminError(code, `${text}. Register it again. ${message}`, { headers, cause });
      }
      await pause(TRY_AGAIN_MS);
    }
  }
}

async function write(
  services: Services,
  { identity, connection, requestId }: Request,
  { uri }: StoredDeployment,
  steps: readonly ScheduleStep[],
): Promise<void> {
  if (steps.length === 0) return;
  const { audit = NO_AUDIT, pause } = services;
  const names = steps.map(({ change }) => change.name);
  const event = {
    operation: PUT_SCHEDULE_SET_OPERATION,
    identity,
    ...printAuditFields({ target: [CODE_SCHEDULE_SET, names], deployment: uri }),
    isDryRun: false,
    address: connection.remoteAddress,
    requestId,
  };
  const {
    gone = [],
    set = [],
    drained = [],
  } = Object.groupBy(steps, ({ declared, stored }) => {
    if (declared !== undefined) return "set";
    return drainedUpToMs(stored) === undefined ? "gone" : "drained";
  });
  const writeOne = (step: ScheduleStep) => {
    const { change, declared, stored } = step;
    return declared === undefined
      ? changeSchedule(services, change.name, { kind: "delete" })
      : putSchedule(services, declared, stored?.revision ?? 0, continuationMsOf(step, drained));
  };
  // The deployment is stored, so its schedules follow even if the client leaves.
  const options = { pause, signal: new AbortController().signal };
  // Deletions come first, so that a renamed schedule never calls under both names. A drained one
  // makes no calls, and goes last, since a repeated registration needs to know where it stopped.
  const writeAll = async (): Promise<void> => {
    for (const part of [gone, set, drained]) await writeSchedules(part, writeOne, options);
  };
  await audit.record(event, writeAll, (outcome) =>
    "error" in outcome ? { error: toAdminError(outcome.error)?.code ?? "INTERNAL" } : {},
  );
}

function refuseProblems({ problems }: DeclaredPlan): void {
  if (problems.length > 0) throw new AdminError("INVALID_ARGUMENT", bounded(problems).join("\n"));
}

function bounded(lines: readonly string[]): readonly string[] {
  const hidden = lines.length - LINES_MAX;
  return hidden > 0
    ? [...lines.slice(0, LINES_MAX), `${hidden} more schedules are not shown`]
    : lines;
}
