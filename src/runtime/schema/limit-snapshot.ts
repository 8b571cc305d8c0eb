import { SchemaSnapshot } from "./schema-snapshot.ts";

/** The registry with some of its services, and the deployments that have one of them. */
export function limitSnapshot(
  { document, version, defaults, contracts }: SchemaSnapshot,
  isShown: (service: string) => boolean,
): SchemaSnapshot {
  const deployments = document.deployments.flatMap((deployment) => {
    const services = deployment.services.filter(({ name }) => isShown(name));
    return services.length === 0 ? [] : [{ ...deployment, services }];
  });
  return new SchemaSnapshot({ ...document, deployments }, version, defaults, { contracts });
}
