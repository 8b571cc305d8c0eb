import type { Secret } from "#base/secret";
import type { DeploymentReply, ServiceReply } from "#core/api-types/registry";
import type { ReleaseSummary } from "#core/api-types/releases";
import {
  type FlowRule,
  revealUri,
  type SchemaSnapshot,
  ServiceMetadataReports,
  type StoredDeployment,
} from "#runtime/schema/index";
import { lastReleaseChange } from "#runtime/schema/release";
import { currentReleaseOf } from "#runtime/schema/release-changes";
import { authReplyOf } from "./deployment-auth.ts";
import { formatNanoTimestamp } from "./nano-timestamp.ts";
import { serviceReplyOf } from "./service-body.ts";

const PROTOCOL_TYPES = {
  "bidi-stream": "BidiStream",
  "request-response": "RequestResponse",
} as const;
const HTTP_VERSIONS = { http1: "HTTP/1.1", h2: "HTTP/2.0" } as const;

/**
 * Builds the response body for a deployment, with the given service summaries or details.
 *
 * @param hidesSecrets prints `***` for header values, the address's query string, and the role
 */
export function deploymentReplyOf<Service>(
  deployment: StoredDeployment,
  services: readonly Service[],
  hidesSecrets = false,
): DeploymentReply<Service> {
  const show = (secret: Secret) => (hidesSecrets ? secret.toJSON() : secret.reveal());
  const headers = Object.fromEntries(
    deployment.additionalHeaders.map(([name, value]) => [name, show(value)]),
  );
  return {
    ...addressFields(deployment, hidesSecrets ? deployment.uri : revealUri(deployment), show),
    additional_headers: Object.keys(headers).length === 0 ? undefined : headers,
    metadata: Object.keys(deployment.metadata).length === 0 ? undefined : deployment.metadata,
    created_at: formatNanoTimestamp(deployment.createdAtMs),
    min_protocol_version: deployment.minProtocolVersion,
    max_protocol_version: deployment.maxProtocolVersion,
    sdk_version: deployment.sdkVersion,
    services,
    auth: deployment.googleAuth && authReplyOf(deployment.googleAuth),
  };
}

function addressFields(
  { id, lambda, protocolMode, httpVersion }: StoredDeployment,
  uri: string,
  show: (secret: Secret) => string,
) {
  if (lambda !== undefined) {
    const compression = lambda.compression === undefined ? undefined : "Zstd";
    const role = lambda.assumeRoleArn && show(lambda.assumeRoleArn);
    return { type: "lambda" as const, id, arn: uri, assume_role_arn: role, compression };
  }
  const protocol = PROTOCOL_TYPES[protocolMode];
  return {
    type: "http" as const,
    id,
    uri,
    protocol_type: protocol,
    http_version: HTTP_VERSIONS[httpVersion],
  };
}

export function deploymentSummary(
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
  hidesSecrets: boolean,
): DeploymentReply {
  const services = deployment.services.map(({ name, revision }) => ({ name, revision }));
  return {
    ...deploymentReplyOf(deployment, services, hidesSecrets),
    release: releaseOf(deployment, snapshot),
  };
}

export function deploymentDetails(
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
  { hidesSecrets = false, rules }: { hidesSecrets?: boolean; rules?: readonly FlowRule[] },
): DeploymentReply<ServiceReply> {
  const body = deploymentReplyOf(
    deployment,
    deploymentServiceReplies(deployment, snapshot, rules),
    hidesSecrets,
  );
  return { ...body, release: releaseOf(deployment, snapshot) };
}

function releaseOf(
  deployment: StoredDeployment,
  { document }: SchemaSnapshot,
): ReleaseSummary | undefined {
  const release = currentReleaseOf(document, deployment);
  // The registry has no gradual release for this deployment, perhaps because it dropped an old one.
  // If the deployment is still held back from calls (`isHeld`), report it as rolled back.
  if (release === undefined) return deployment.isHeld && { state: "rolled-back", percent: 0 };
  const { state, percent } = lastReleaseChange(release);
  return { state, percent };
}

/**
 * Builds the response bodies for a deployment's services.
 *
 * @param rules the flow-control rules. Without them, the bodies do not mention rules.
 */
export function deploymentServiceReplies(
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
  rules: readonly FlowRule[] | undefined,
): readonly ServiceReply[] {
  const revisions = deployment.services.map((service) => ({ deployment, service }));
  const reports = new ServiceMetadataReports(snapshot, rules, revisions);
  return revisions.map((revision) => serviceReplyOf(revision, snapshot, reports));
}
