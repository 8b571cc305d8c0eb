import { isReleaseRunning } from "./release.ts";
import type { SchemaDocument, StoredDeployment, StoredService } from "./schema-document.ts";

/** A service revision and the deployment that serves it. */
export interface ServiceRevision {
  readonly deployment: StoredDeployment;
  readonly service: StoredService;
}

/** The highest revision of each service among these deployments. */
export function newestRevisionsOf(
  deployments: readonly StoredDeployment[],
): ReadonlyMap<string, ServiceRevision> {
  const newest = new Map<string, ServiceRevision>();
  for (const deployment of deployments) {
    for (const service of deployment.services) {
      const other = newest.get(service.name)?.service;
      if (other === undefined || other.revision <= service.revision)
        newest.set(service.name, { deployment, service });
    }
  }
  return newest;
}

/**
 * Returns all deployments except those whose gradual release is running or has ended without
 * promotion.
 */
export function stableDeploymentsOf({ deployments }: SchemaDocument): readonly StoredDeployment[] {
  return deployments.filter(({ isHeld }) => isHeld !== true);
}

/** Returns the new deployments of running releases. No two of them have a service in common. */
export function canaryDeploymentsOf(document: SchemaDocument): readonly StoredDeployment[] {
  const ids = (document.releases ?? []).filter(isReleaseRunning).map((each) => each.deploymentId);
  return document.deployments.filter(({ id }) => ids.includes(id));
}

/** Returns the ids of the deployments that take new calls. */
export function activeDeploymentIdsOf(document: SchemaDocument): ReadonlySet<string> {
  const latest = [...latestRevisionsOf(document).values()].map(({ deployment }) => deployment);
  return new Set([...latest, ...canaryDeploymentsOf(document)].map(({ id }) => id));
}

/**
 * Returns, for each service, the revision whose settings apply to new calls. The revision of a
 * running release is used only if no other deployment has the service.
 */
export function latestRevisionsOf(document: SchemaDocument): ReadonlyMap<string, ServiceRevision> {
  const released = newestRevisionsOf(stableDeploymentsOf(document));
  const added = [...newestRevisionsOf(canaryDeploymentsOf(document))].filter(
    ([name]) => !released.has(name),
  );
  return added.length === 0 ? released : new Map([...released, ...added]);
}
