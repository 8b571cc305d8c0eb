/** Compares the schedules that code declares with the stored ones. */
import type { RuleChange } from "#core/api-types/registry";
import { CODE_SCHEDULE_SET, formatChangedFields } from "#core/api-types/schedules";
import type { ScheduleDefinition, ScheduleStatus } from "#core/model/index";
import type { SchemaSnapshot, StoredDeployment } from "#runtime/schema/index";
import { newestRevisionsOf, stableDeploymentsOf } from "#runtime/schema/latest-services";
import type { StoredService } from "#runtime/schema/schema-document";
import type { AdminServices } from "../admin-services.ts";
import { compareSchedule, readStoredSchedules } from "./apply-set.ts";
import { readDeclaredSchedules } from "./read-declared.ts";

type Services = Pick<AdminServices, "schedules" | "clock">;

export interface ScheduleStep {
  readonly change: RuleChange;
  readonly declared?: ScheduleDefinition;
  readonly stored: ScheduleStatus | undefined;
}

export interface DeclaredPlan {
  readonly steps: readonly ScheduleStep[];
  /** A plan with problems must not be applied. */
  readonly problems: readonly string[];
}

/** Says whether the code may change a schedule. A text says no, with a reason for the user. */
type Ownership = (stored: ScheduleStatus, isDeclared: boolean) => boolean | string;

/**
 * Plans the schedules of the services whose new calls go to a deployment, and of those that no
 * deployment serves. A missing service is no proof that it has ended, since a deploy may hold only
 * a part of an app. So its schedules stay while another deployment serves it.
 *
 * @param snapshot the registry with the deployment
 * @param before the registry before the registration
 */
export function planDeploymentSchedules(
  services: Services,
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
  before: SchemaSnapshot,
): Promise<DeclaredPlan> {
  const { id } = deployment;
  const own = deployment.services.filter(
    ({ name }) => snapshot.latestRevision(name)?.deployment.id === id,
  );
  const others = stableDeploymentsOf(snapshot.document).filter((each) => each.id !== id);
  const previous = newestRevisionsOf(others);
  const predecessors = own.map(({ name }) => previous.get(name)?.deployment.id);
  const isSuccessor = !predecessors.includes(undefined) && new Set(predecessors).size === 1;
  return plan(services, own, snapshot, ({ definition: { call }, pause }, isDeclared) => {
    const serving = snapshot.latestRevision(call.service)?.deployment;
    const wasOwn = before.latestRevision(call.service)?.deployment.id === id;
    if (serving?.id === id) return true;
    // Without its service, a schedule can only fail. A paused one may wait for its app's return.
    if (serving === undefined) return wasOwn || pause === undefined;
    if (!wasOwn && !predecessors.includes(serving.id)) return false;
    // The next version of an app may move a schedule to another service by declaring its name.
    if (isDeclared && (wasOwn || isSuccessor)) return true;
    return `${serving.id} still serves ${call.service}. To end it, delete the schedule`;
  });
}

/** Returns a sentence for each schedule that differs from the code which takes new calls. */
export async function findUnappliedSchedules(
  services: Services,
  snapshot: SchemaSnapshot,
): Promise<readonly string[]> {
  const revisions = newestRevisionsOf(stableDeploymentsOf(snapshot.document));
  const serving = [...revisions.values()].map(({ service }) => service);
  return describeUnapplied(await plan(services, serving, snapshot, () => true));
}

export function describeUnapplied({ steps, problems }: DeclaredPlan): readonly string[] {
  if (problems.length > 0) return problems;
  return steps.filter(isWrite).map(({ change: { name, change, ...details } }) => {
    if (change === "created") return `The schedule ${name} is declared, but not set`;
    if (change === "deleted") return `The schedule ${name} is set, but no longer declared`;
    return `The schedule ${name} differs from the code in ${formatChangedFields(details)}`;
  });
}

export function isWrite({ change: { change } }: ScheduleStep): boolean {
  return change !== "unchanged" && change !== "kept";
}

async function plan(
  { schedules, clock }: Services,
  declaring: readonly StoredService[],
  schema: SchemaSnapshot,
  owns: Ownership,
): Promise<DeclaredPlan> {
  const read = readDeclaredSchedules(declaring, { schema, nowMs: clock.nowMs() });
  const found = await readStoredSchedules(schedules, read.definitions, CODE_SCHEDULE_SET);
  const problems = [...read.problems];
  const steps: ScheduleStep[] = [];
  for (const [name, declared] of read.definitions) {
    const stored = found.get(name);
    const isOfCode = stored?.definition.set === CODE_SCHEDULE_SET;
    if (stored === undefined || (isOfCode && owns(stored, true) === true)) {
      steps.push({ change: compareSchedule(declared, stored?.definition), declared, stored });
    } else if (handlerOf(stored.definition) === handlerOf(declared)) {
      const reason = "an operator has created it. Delete it, so that the code can set it";
      steps.push({ change: { name, change: "kept", reason }, stored });
    } else {
      problems.push(
        `The schedule of ${handlerOf(declared)} has the name '${name}', like one that calls ` +
          `${handlerOf(stored.definition)}. Choose another name, or delete that schedule`,
      );
    }
  }
  for (const [name, stored] of found) {
    const reason = !read.definitions.has(name) && owns(stored, false);
    if (reason === true) steps.push({ change: { name, change: "deleted" }, stored });
    else if (reason !== false) steps.push({ change: { name, change: "kept", reason }, stored });
  }
  return { steps, problems };
}

function handlerOf({ call }: ScheduleDefinition): string {
  return `${call.service}/${call.handler}`;
}
