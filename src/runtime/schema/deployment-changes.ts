import { ServerError } from "#core/errors/index";
import type { DeploymentId, Manifest } from "#core/model/index";
import { PROTOCOL_VERSION_MAX } from "#core/service-protocol/index";
import { sameAddressMatcher } from "./deployment-address.ts";
import { maskUriSecrets, revealUri } from "./deployment-secrets.ts";
import { carryOverExpirySettings } from "./lasting-settings.ts";
import { canaryDeploymentsOf, latestRevisionsOf, newestRevisionsOf } from "./latest-services.ts";
import { checkManifestServices } from "./manifest-check.ts";
import {
  type RequestedReleaseSettings,
  requireNotInRelease,
  startRelease,
  supersedeReleases,
} from "./release-changes.ts";
import {
  type RemovedDeployment,
  type SchemaDocument,
  type StoredDeployment,
  type StoredService,
  withDeployment,
} from "./schema-document.ts";
import { SCOPE_METADATA } from "./scope-rule.ts";
import { requireValidTools } from "./tools.ts";

/** The result of discovering a deployment, already parsed and negotiated. */
export interface DiscoveredDeployment extends Omit<Manifest, "lambdaCompression"> {
  readonly lambdaCompression?: Manifest["lambdaCompression"];
  /** Value of `x-restate-server`, such as `restate-sdk-typescript/1.17.2`. */
  readonly sdkVersion: string | undefined;
}

/**
 * The settings for connecting to a deployment: address, HTTP version, headers and credentials.
 */
export type DeploymentConnection = Pick<
  StoredDeployment,
  "uri" | "secretUri" | "httpVersion" | "additionalHeaders" | "lambda" | "googleAuth"
>;

export interface DeploymentRegistration extends DeploymentConnection {
  readonly metadata: Readonly<Record<string, string>>;
  readonly discovered: DiscoveredDeployment;
  /** Replaces the deployment if it is already registered. Implies `isBreakingAllowed`. */
  readonly isForced: boolean;
  /** Allows breaking changes, such as a service that changes its type. */
  readonly isBreakingAllowed: boolean;
  /**
   * Set if the deployment is to take a share of calls in a gradual release. In a release, only
   * `isBreakingAllowed` allows breaking changes, and `isForced` does not.
   */
  readonly release?: RequestedReleaseSettings | undefined;
}

/** The inputs of a registration that come from the node rather than from the request. */
export interface RegistrationContext {
  /** The id to use if the deployment is new. */
  readonly freshId: DeploymentId;
  readonly nowMs: number;
  /** Lower-case names of the headers that distinguish two deployments at the same address. */
  readonly routingHeaders: readonly string[];
  /** The fingerprint of the cluster. */
  readonly fingerprint?: string | undefined;
}

export interface DeploymentChangeResult {
  readonly document: SchemaDocument;
  readonly deployment: StoredDeployment;
  /** `unchanged` means that the deployment was already registered, and was left as it was. */
  readonly outcome: "created" | "overwritten" | "unchanged";
}

/** An update of the address or the content of a known deployment. */
export interface DeploymentUpdate extends DeploymentConnection {
  readonly id: DeploymentId;
  readonly discovered: DiscoveredDeployment;
  /** Also replaces the services, which keep their revision numbers. */
  readonly isOverwriting: boolean;
}

/** Returns the deployment at an address, or the newest if there are several. */
export function findDeployment(
  document: SchemaDocument,
  connection: Pick<DeploymentConnection, "uri" | "additionalHeaders">,
  routingHeaders: readonly string[],
): StoredDeployment | undefined {
  return findDeployments(document, connection, routingHeaders)[0];
}

function findDeployments(
  document: SchemaDocument,
  connection: Pick<DeploymentConnection, "uri" | "additionalHeaders">,
  routingHeaders: readonly string[],
): readonly StoredDeployment[] {
  const wanted = new Map(connection.additionalHeaders);
  const isSameAddress = sameAddressMatcher(connection.uri);
  return document.deployments
    .filter((deployment) => {
      if (!isSameAddress(deployment.uri)) return false;
      const present = new Map(deployment.additionalHeaders);
      return routingHeaders.every(
        (name) => present.get(name)?.reveal() === wanted.get(name)?.reveal(),
      );
    })
    .toSorted((left, right) => right.createdAtMs - left.createdAtMs);
}

/**
 * Adds or replaces a deployment.
 *
 * @throws ServerError `SERVICE_TYPE_CHANGED`, `DEPLOYMENT_ADDRESS_AMBIGUOUS`, or an error about the
 *   manifest or the release
 */
export function registerDeployment(
  document: SchemaDocument,
  registration: DeploymentRegistration,
  context: RegistrationContext,
): DeploymentChangeResult {
  const known = findDeployments(document, registration, context.routingHeaders);
  const present = known[0];
  if (present !== undefined && !registration.isForced) {
    checkReregistration(document, present, registration.release);
    return { document, deployment: present, outcome: "unchanged" };
  }
  if (known.length > 1) {
    const ids = known.map((deployment) => deployment.id).join(", ");
    throw new ServerError(
      "DEPLOYMENT_ADDRESS_AMBIGUOUS",
      `several deployments are registered at '${registration.uri}': ${ids}. ` +
        "Delete all but one of them, then try again",
    );
  }
  const revisions = newestRevisionsOf(document.deployments);
  const services = checkManifestServices(
    registration.discovered.services,
    (service) => (revisions.get(service)?.service.revision ?? 0) + 1,
  );
  if (!registration.isForced && !registration.isBreakingAllowed) {
    const latest = latestRevisionsOf(document);
    for (const service of services) assertSameType(service, latest.get(service.name)?.service);
  }
  const { isHeld, ...kept }: Partial<StoredDeployment> = present ?? {};
  const deployment: StoredDeployment = {
    ...kept,
    ...storedConnection(registration, registration.discovered),
    id: present?.id ?? context.freshId,
    metadata: registration.metadata,
    createdAtMs: context.nowMs,
    services,
  };
  const outcome = present === undefined ? "created" : "overwritten";
  const { release: requested, isBreakingAllowed } = registration;
  if (requested === undefined) {
    const superseded = supersedeReleases(document, deployment);
    if (present !== undefined) requireNotInRelease(superseded, present);
    const registered = withRegistered(superseded, deployment);
    requireValidTools(registered.document, deployment);
    return { ...registered, outcome };
  }
  const { fingerprint } = context;
  const started = startRelease(document, deployment, { requested, fingerprint, isBreakingAllowed });
  requireValidTools(started, deployment);
  return { document: started, deployment: requireDeployment(started, deployment.id), outcome };
}

/**
 * Refuses to register a deployment again if that would look successful but have no effect. That is
 * the case if its gradual release ended without a promotion, or is still running and the request
 * asks for no traffic share.
 *
 * @throws ServerError `RELEASE_ENDED`, `RELEASE_RUNNING`
 */
export function checkReregistration(
  document: SchemaDocument,
  known: StoredDeployment,
  requested: RequestedReleaseSettings | undefined,
): void {
  if (known.isHeld !== true) return;
  if (canaryDeploymentsOf(document).includes(known)) {
    if (requested === undefined) requireNotInRelease(document, known);
    return;
  }
  throw new ServerError(
    "RELEASE_ENDED",
    `The release of '${known.id}' at this address has ended without a promotion, so it takes no ` +
      "calls. To try again, register it with force",
  );
}

/**
 * Changes the address and headers of a registered deployment, and its services if `isOverwriting`
 * is set.
 *
 * @throws ServerError `DEPLOYMENT_NOT_FOUND`, `DEPLOYMENT_UPDATE_INCOMPATIBLE`, or an error about
 *   the manifest
 */
export function updateDeployment(
  document: SchemaDocument,
  update: DeploymentUpdate,
): Omit<DeploymentChangeResult, "outcome"> {
  const present = requireDeployment(document, update.id);
  const { discovered } = update;
  // No call uses a version that is newer than ours, so a new SDK may add one.
  const usable = (max: number): number => Math.min(max, PROTOCOL_VERSION_MAX);
  if (
    discovered.minProtocolVersion !== present.minProtocolVersion ||
    usable(discovered.maxProtocolVersion) !== usable(present.maxProtocolVersion)
  ) {
    throw new ServerError(
      "DEPLOYMENT_UPDATE_INCOMPATIBLE",
      "the existing deployment supports the protocol versions " +
        `[${present.minProtocolVersion}, ${present.maxProtocolVersion}], while the updated one ` +
        `supports [${discovered.minProtocolVersion}, ${discovered.maxProtocolVersion}]. ` +
        "Updating a deployment requires that they are the same",
    );
  }
  const revisions = new Map(present.services.map(({ name, revision }) => [name, revision]));
  const services = update.isOverwriting
    ? checkManifestServices(discovered.services, (service) => revisions.get(service) ?? 1)
    : present.services;
  const deployment: StoredDeployment = {
    ...present,
    ...storedConnection(update, discovered),
    services,
  };
  if (update.isOverwriting) {
    requireNotInRelease(document, present);
    // Check again with the new services: an added one may be part of a running gradual release,
    // which would make this its old deployment.
    requireNotInRelease(withDeployment(document, deployment), deployment);
    requireValidTools(withDeployment(document, deployment), deployment);
  }
  return withRegistered(document, deployment);
}

/** A deployment of another server, with the revisions that its services have there. */
export interface ImportedDeployment
  extends DeploymentConnection,
    Pick<StoredDeployment, "id" | "metadata" | "createdAtMs"> {
  readonly discovered: DiscoveredDeployment;
  readonly revisions: ReadonlyMap<string, number>;
}

/**
 * Adds an imported deployment under its id, unless that id is already registered. Leaves out
 * services without a revision.
 *
 * @throws ServerError if the manifest is invalid
 */
export function importDeployment(document: SchemaDocument, imported: ImportedDeployment) {
  const { id, metadata, createdAtMs, discovered, revisions } = imported;
  if (document.deployments.some((known) => known.id === id)) return document;
  const services = checkManifestServices(
    discovered.services.filter(({ name }) => revisions.has(name)),
    (name) => revisions.get(name) as number,
  );
  const connection = storedConnection(imported, discovered);
  return withDeployment(document, { ...connection, id, metadata, createdAtMs, services });
}

function withRegistered(before: SchemaDocument, deployment: StoredDeployment) {
  const document = carryOverExpirySettings(before, withDeployment(before, deployment));
  return { document, deployment: requireDeployment(document, deployment.id) };
}

/**
 * Removes deployments; the next lower revisions of their services become the latest. Calls that
 * were accepted before may still go there, until `purgeRemovedDeployments`.
 *
 * @throws ServerError `DEPLOYMENT_NOT_FOUND`, `RELEASE_RUNNING`
 */
export function deleteDeployments(
  document: SchemaDocument,
  ids: readonly DeploymentId[],
  nowMs: number,
): SchemaDocument {
  if (ids.length === 0) return document;
  const gone = new Set(ids.map((id) => requireDeployment(document, id)));
  for (const deployment of gone) requireNotInRelease(document, deployment);
  const removed = [...gone].map(
    (deployment): RemovedDeployment => ({
      ...deployment,
      metadata: {},
      services: deployment.services.map(withoutDescription),
      removedAtMs: nowMs,
    }),
  );
  // Carry the expiry settings over once, after removing all the deployments. The revisions that
  // would be the latest in between never take effect.
  return carryOverExpirySettings(document, {
    ...document,
    deployments: document.deployments.filter((other) => !gone.has(other)),
    removed: [...document.removed, ...removed],
  });
}

function withoutDescription(service: StoredService): StoredService {
  const { documentation, metadata, operatorOptions, ...rest } = service;
  // Keep the `stet.scope` metadata: calls that still run on the removed deployment need it to
  // determine the scope of their streams.
  const scopeRule = metadata?.[SCOPE_METADATA];
  return {
    ...rest,
    ...(scopeRule !== undefined && { metadata: { [SCOPE_METADATA]: scopeRule } }),
    handlers: service.handlers.map((handler) => {
      const { documentation, metadata, input, output, ...rest } = handler;
      return rest;
    }),
  };
}

/**
 * Deletes the records of these removed deployments for good. The caller has checked that no call
 * needs them any more.
 */
export function purgeRemovedDeployments(
  document: SchemaDocument,
  ids: ReadonlySet<DeploymentId>,
): SchemaDocument {
  const removed = document.removed.filter(({ id }) => !ids.has(id));
  return removed.length === document.removed.length ? document : { ...document, removed };
}

function requireDeployment(document: SchemaDocument, id: DeploymentId): StoredDeployment {
  const deployment = document.deployments.find((candidate) => candidate.id === id);
  if (deployment === undefined) {
    throw new ServerError(
      "DEPLOYMENT_NOT_FOUND",
      `not found in the schema registry: deployment with id '${id}'`,
    );
  }
  return deployment;
}

function assertSameType(service: StoredService, previous: StoredService | undefined): void {
  if (previous === undefined || previous.type === service.type) return;
  throw new ServerError(
    "SERVICE_TYPE_CHANGED",
    `detected a new service revision for '${service.name}' changing the service type from ` +
      "previous revision. Service type cannot be changed across revisions.",
  );
}

/**
 * Returns the settings for invoking a discovered Lambda function, or undefined for other
 * deployments.
 */
export function lambdaSettingsOf(
  { lambda }: Pick<DeploymentConnection, "lambda">,
  { lambdaCompression }: DiscoveredDeployment,
): DeploymentConnection["lambda"] {
  return lambda && { ...lambda, compression: lambdaCompression };
}

function storedConnection(
  connection: DeploymentConnection,
  discovered: DiscoveredDeployment,
): Omit<StoredDeployment, "id" | "metadata" | "createdAtMs" | "services"> {
  return {
    ...maskUriSecrets(revealUri(connection)),
    lambda: lambdaSettingsOf(connection, discovered),
    googleAuth: connection.googleAuth,
    httpVersion: connection.httpVersion,
    additionalHeaders: connection.additionalHeaders,
    protocolMode: discovered.protocolMode,
    minProtocolVersion: discovered.minProtocolVersion,
    maxProtocolVersion: discovered.maxProtocolVersion,
    sdkVersion: discovered.sdkVersion,
  };
}
