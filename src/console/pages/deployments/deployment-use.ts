/**
 * Works out what a deployment is still used for: new calls, a gradual release, or its unfinished
 * runs.
 */
import type { DeploymentRunCounts } from "#core/api-types/lists";
import type { DeploymentPermissions } from "#core/api-types/overview";
import type { DeploymentReply, ServiceReply } from "#core/api-types/registry";
import type { CodeDependentsReport } from "#core/api-types/replay-check";
import { counted } from "../../model/format.ts";

export interface DeploymentsAndServices {
  readonly deployments: readonly DeploymentReply[];
  readonly services: readonly ServiceReply[];
  readonly rights: DeploymentPermissions;
}

export interface DeploymentsWithUsage extends DeploymentsAndServices {
  /** The run counts of each deployment, or undefined while they are unknown. */
  readonly uses: readonly DeploymentRunCounts[] | undefined;
  /** Tells which deployments are still needed. Undefined until the report has loaded. */
  readonly needs: CodeDependentsReport | undefined;
}

export function servicesByNewestDeployment(
  { services }: DeploymentReply,
  known: DeploymentsAndServices,
): ReadonlyMap<string, string[]> {
  const newest = known.services.filter(({ name }) => services.some((own) => own.name === name));
  const groups = [...Map.groupBy(newest, ({ deployment_id: id }) => id)];
  return new Map(groups.map(([id, some]) => [id, some.map(({ name }) => name)]));
}

export function isNewestDeployment(
  name: string,
  id: string,
  { services }: DeploymentsAndServices,
): boolean {
  return services.some((service) => service.name === name && service.deployment_id === id);
}

/**
 * Finds the services whose new calls go to this deployment, and returns the other deployments that
 * provide any of them.
 */
function rivalsOf(
  { id, services }: DeploymentReply,
  known: DeploymentsAndServices,
): readonly DeploymentReply[] {
  const newest = services
    .map(({ name }) => name)
    .filter((name) => isNewestDeployment(name, id, known));
  return known.deployments.filter(
    (other) => other.id !== id && other.services.some(({ name }) => newest.includes(name)),
  );
}

/** Whether the deployment has taken over a service from an older deployment. */
export function replacesOlderDeployment(
  deployment: DeploymentReply,
  known: DeploymentsAndServices,
): boolean {
  return rivalsOf(deployment, known).some(
    ({ release }) => release?.state !== "running" && release?.state !== "rolled-back",
  );
}

/** Returns the status of a deployment, including the reasons why it is still in use. */
export function deploymentStatusOf(deployment: DeploymentReply, known: DeploymentsWithUsage) {
  const { id, services, release } = deployment;
  const counts = known.uses?.find((use) => use.id === id)?.counts;
  const runs = Object.values(counts ?? {}).reduce((sum, count) => sum + count, 0);
  const newest = services.filter(({ name }) => isNewestDeployment(name, id, known)).length;
  const use = known.needs?.deployments.find((each) => each.id === id);
  const isReleasing = release?.state === "running";
  const isRolledBack = release?.state === "rolled-back";
  const isOld = newest === 0 && !isReleasing;
  const isFree = isOld && use?.state === "Drained";
  const needs = use?.needed_by ? ` Still needed by ${use.needed_by}.` : "";
  const old = isFree ? "Can be removed: nothing needs it." : `Takes no new calls.${needs}`;
  const own = counted(services.length, "service");
  const active = isReleasing
    ? `Is being released: takes ${release.percent} % of the new calls of ${own}.`
    : `Takes new calls of ${counted(newest, "service")}.`;
  return {
    isFree,
    isOld,
    isReleasing,
    isRolledBack,
    /**
     * The deployments in a running gradual release that take a share of this deployment's calls.
     */
    challengers: rivalsOf(deployment, known).filter((each) => each.release?.state === "running"),
    runs,
    invocations: use?.invocations ?? runs,
    reason: isOld ? `${isRolledBack ? "Was rolled back. " : ""}${old}` : active,
    counts: runs > 0 ? counts : undefined,
  };
}

export type DeploymentStatus = ReturnType<typeof deploymentStatusOf>;
