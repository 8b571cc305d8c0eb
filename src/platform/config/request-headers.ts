/** Decides which of `worker.invoker.additional-request-headers` the node sends to deployments. */
import type { Secret, SecretHeader } from "#base/secret";
import type { ConfigurationNotice } from "./load.ts";
import { CLUSTER_NAME_HEADER } from "./secret-leaf.ts";

type Headers = Readonly<Record<string, Secret>>;

const KEY = "worker.invoker.additional-request-headers";
const NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
const VALUE = /^[\t\x20-\x7e]*$/;

/** Headers that HTTP or the service protocol sets. A second value would break the request. */
const RESERVED = new Set(
  `accept connection content-encoding content-length content-type expect host http2-settings
  keep-alive proxy-connection te traceparent tracestate transfer-encoding upgrade
  x-restate-invocation-id x-restate-jwt-v1 x-restate-service-key
  x-restate-signature-scheme`.split(/\s+/),
);

/** Returns the value of the header with the cluster's name, and the other headers to send. */
export function toRequestHeaders(configured: Headers | undefined, clusterName: string) {
  const sent = Object.entries(configured ?? {}).filter((header) => !findProblem(header));
  const named = sent.find(([name]) => name === CLUSTER_NAME_HEADER);
  const headers: readonly SecretHeader[] = sent.filter((header) => header !== named);
  return { clusterName: named?.[1].reveal() ?? clusterName, headers };
}

/**
 * Warns about configured headers that cannot be sent. They are not errors, since version 0.4.0
 * accepted them.
 */
export function noticesOfUnsentHeaders(configured: Headers = {}): ConfigurationNotice[] {
  return Object.entries(configured).flatMap((header) => {
    const problem = findProblem(header);
    if (problem === undefined) return [];
    // Do not print an invalid header name: it may be a whole header line that includes a secret.
    const key = NAME.test(header[0]) ? `${KEY}.${header[0]}` : KEY;
    return [{ level: "warn", key, message: `"${key}" is not sent: ${problem}`, weakens: true }];
  });
}

function findProblem([name, value]: SecretHeader): string | undefined {
  if (!NAME.test(name)) return "one of its names is not valid for a header";
  if (RESERVED.has(name)) return "the node sets this header itself";
  // Accept any value for the cluster-name header: it defaults to the cluster's name, which may have
  // any characters.
  if (name === CLUSTER_NAME_HEADER || VALUE.test(value.reveal())) return undefined;
  return "its value has a line break, or another character that is not printable ASCII";
}
