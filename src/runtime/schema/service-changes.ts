import { ServerError } from "#core/errors/index";
import type { PartialServiceOptions } from "#core/model/index";
import { withoutOperatorSettings } from "./lasting-settings.ts";
import {
  canaryDeploymentsOf,
  latestRevisionsOf,
  newestRevisionsOf,
  type ServiceRevision,
} from "./latest-services.ts";
import {
  type SchemaDocument,
  type StoredDeployment,
  type StoredService,
  withDeployment,
} from "./schema-document.ts";
import { findServiceMetadataProblems } from "./service-flow.ts";

/** The options of a service that an operator may set. An undefined option is left unchanged. */
export type ServiceModification = PartialServiceOptions;

/**
 * Sets options on the latest revision of a service, and on its revision in a running release. The
 * revision numbers do not change.
 *
 * @param withdrawn operator settings to remove, so that the metadata applies again
 * @throws ServerError `SERVICE_NOT_FOUND`, `INVALID_ARGUMENT`
 */
export function modifyService(
  document: SchemaDocument,
  name: string,
  modification: ServiceModification,
  withdrawn: readonly string[] = [],
): SchemaDocument {
  const latest = latestRevisionsOf(document).get(name);
  if (latest === undefined) {
    throw new ServerError(
      "SERVICE_NOT_FOUND",
      `not found in the schema registry: service with name '${name}'`,
    );
  }
  const changed = withDeployment(document, modify(latest, modification, withdrawn));
  const candidate = newestRevisionsOf(canaryDeploymentsOf(document)).get(name);
  return candidate === undefined
    ? changed
    : withDeployment(changed, modify(candidate, modification, withdrawn));
}

function modify(
  { deployment, service }: ServiceRevision,
  modification: ServiceModification,
  withdrawn: readonly string[],
): StoredDeployment {
  if (modification.workflowCompletionRetentionMs !== undefined && service.type !== "workflow") {
    const printed = service.type === "service" ? "Service" : "VirtualObject";
    throw new ServerError(
      "INVALID_ARGUMENT",
      `modifying retention time for service type ${printed} is unsupported`,
    );
  }
  const changes = Object.entries(modification).filter(([, value]) => value !== undefined);
  const { options, operatorOptions = [] } = withoutOperatorSettings(service, withdrawn);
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
  // Refuse only new problems: invalid metadata that an earlier version stored must not block other
  // changes.
  const known = findServiceMetadataProblems(service);
  const problem = findServiceMetadataProblems(modified).find((each) => !known.includes(each));
  if (problem !== undefined) throw new ServerError("INVALID_ARGUMENT", problem);
  return {
    ...deployment,
    services: deployment.services.map((other) => (other === service ? modified : other)),
  };
}
