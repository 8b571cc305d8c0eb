import type { SchemaSnapshot, StoredDeployment } from "#schema";
import { formatNanoTimestamp } from "./nano-timestamp.ts";
import { serviceBody } from "./service-body.ts";

const PROTOCOL_TYPES = {
  "bidi-stream": "BidiStream",
  "request-response": "RequestResponse",
} as const;
const HTTP_VERSIONS = { http1: "HTTP/1.1", h2: "HTTP/2.0" } as const;

/** Instead of the value of a header. */
const WITHHELD = "(hidden)";

/**
 * Prints a deployment; services by name and revision, or complete.
 *
 * @param hidesHeaders their values may be secrets
 */
export function deploymentBody(
  deployment: StoredDeployment,
  services: readonly unknown[],
  hidesHeaders = false,
): Readonly<Record<string, unknown>> {
  const shown = deployment.additionalHeaders.map(([name, value]) => [
    name,
    hidesHeaders ? WITHHELD : value,
  ]);
  const headers = Object.fromEntries(shown);
  return {
    ...addressFields(deployment),
    additional_headers: Object.keys(headers).length === 0 ? undefined : headers,
    metadata: Object.keys(deployment.metadata).length === 0 ? undefined : deployment.metadata,
    created_at: formatNanoTimestamp(deployment.createdAtMs),
    min_protocol_version: deployment.minProtocolVersion,
    max_protocol_version: deployment.maxProtocolVersion,
    sdk_version: deployment.sdkVersion,
    services,
  };
}

function addressFields({ id, uri, lambda, protocolMode, httpVersion }: StoredDeployment) {
  if (lambda !== undefined) {
    const compression = lambda.compression === undefined ? undefined : "Zstd";
    return { type: "lambda", id, arn: uri, assume_role_arn: lambda.assumeRoleArn, compression };
  }
  const protocol = PROTOCOL_TYPES[protocolMode];
  return {
    type: "http",
    id,
    uri,
    protocol_type: protocol,
    http_version: HTTP_VERSIONS[httpVersion],
  };
}

export function deploymentSummary(
  deployment: StoredDeployment,
  hidesHeaders: boolean,
): Readonly<Record<string, unknown>> {
  const services = deployment.services.map(({ name, revision }) => ({ name, revision }));
  return deploymentBody(deployment, services, hidesHeaders);
}

export function deploymentDetails(
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
  hidesHeaders = false,
): Readonly<Record<string, unknown>> {
  return deploymentBody(deployment, servicesOf(deployment, snapshot), hidesHeaders);
}

export function servicesOf(
  deployment: StoredDeployment,
  snapshot: SchemaSnapshot,
): readonly unknown[] {
  return deployment.services.map((service) => serviceBody({ deployment, service }, snapshot));
}
