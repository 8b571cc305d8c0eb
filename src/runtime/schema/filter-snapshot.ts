import { SchemaSnapshot } from "./schema-snapshot.ts";

/**
 * Returns a snapshot with only the services that `isShown` accepts, and the deployments that have
 * such a service.
 */
export function filterSchemaSnapshot(
  { document, version, defaults, contracts }: SchemaSnapshot,
  isShown: (service: string) => boolean,
): SchemaSnapshot {
  const deployments = document.deployments.flatMap((deployment) => {
    const services = deployment.services.filter(({ name }) => isShown(name));
    return services.length === 0 ? [] : [{ ...deployment, services }];
  });
  return new SchemaSnapshot({ ...document, deployments }, version, defaults, { contracts });
}
