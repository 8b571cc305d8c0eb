import { ServerError } from "#core/errors/index";
import type { SetOptions } from "#core/model/index";
import { withDeployment } from "./deployment-changes.ts";
import { withoutSettings } from "./lasting-settings.ts";
import type { SchemaDocument, StoredService } from "./schema-document.ts";
import { findFlowProblems } from "./service-flow.ts";

/** Options of a service that an operator may set. Undefined: leave as it is. */
export type ServiceModification = SetOptions;

/**
 * Sets options of the latest revision of a service; the revision number stays.
 *
 * @param withdrawn settings of an operator that end, so that the metadata holds again
 * @throws ServerError `SERVICE_NOT_FOUND`, `INVALID_ARGUMENT`
 */
export function modifyService(
  document: SchemaDocument,
  name: string,
  modification: ServiceModification,
  withdrawn: readonly string[] = [],
): SchemaDocument {
  let latest: { deploymentIndex: number; service: StoredService } | undefined;
  document.deployments.forEach((deployment, deploymentIndex) => {
    const service = deployment.services.find((candidate) => candidate.name === name);
    if (service === undefined) return;
    if (latest === undefined || latest.service.revision <= service.revision) {
      latest = { deploymentIndex, service };
    }
  });
  const deployment = document.deployments[latest?.deploymentIndex ?? -1];
  if (latest === undefined || deployment === undefined) {
    throw new ServerError(
      "SERVICE_NOT_FOUND",
      `not found in the schema registry: service with name '${name}'`,
    );
  }
  const { service } = latest;
  if (modification.workflowCompletionRetentionMs !== undefined && service.type !== "workflow") {
    const printed = service.type === "service" ? "Service" : "VirtualObject";
    throw new ServerError(
      "INVALID_ARGUMENT",
      `modifying retention time for service type ${printed} is unsupported`,
    );
  }
  const changes = Object.entries(modification).filter(([, value]) => value !== undefined);
  const { options, operatorOptions = [] } = withoutSettings(service, withdrawn);
  const names = new Set([...operatorOptions, ...changes.map(([option]) => option)]);
  const modified: StoredService = {
    ...service,
    options: { ...options, ...Object.fromEntries(changes) },
    operatorOptions: [...names],
    isTimeKept:
      names.has("expires_after") && modification.expires_after === undefined
        ? service.isTimeKept
        : undefined,
  };
  // Wrong metadata that an earlier build has stored must not stand in the way of other changes.
  const known = findFlowProblems(service);
  const problem = findFlowProblems(modified).find((each) => !known.includes(each));
  if (problem !== undefined) throw new ServerError("INVALID_ARGUMENT", problem);
  return withDeployment(document, {
    ...deployment,
    services: deployment.services.map((other) => (other === service ? modified : other)),
  });
}
