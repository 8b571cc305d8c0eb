import { promisify } from "node:util";
import { brotliDecompress, gunzip, inflate, zstdDecompress } from "node:zlib";
import type {
  DiscoverRequest,
  DiscoverResponse,
  PostToDeployment,
  SendDiscoveryRequest,
} from "#api/admin/index";
import type { Scheduler } from "#base/clock";
import { revealHeaders, type SecretHeader, withDefaultHeaders } from "#base/secret";
import { DISCOVERY_PATH } from "#core/service-protocol/index";
import {
  deploymentPath,
  fetchWholeResponse,
  type RequestIdentitySigner,
  type Transport,
  TransportError,
} from "#runtime/invoker/index";
import { type ResolvedDeployment, revealUri } from "#runtime/schema/index";

/** The maximum size of a discovery response. */
const DISCOVERY_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The discovery timeout. It is long because a deployment that starts on demand answers only after
 * its cold start.
 */
const DISCOVERY_TIMEOUT_MS = 60_000;
/** The timeout of an unsigned request. It is short because a registration waits for it. */
const UNSIGNED_TIMEOUT_MS = 5_000;
const GATEWAY_STATUSES = [502, 503, 504];

/** The options with which requests other than invocations identify this cluster to a deployment. */
export interface DeploymentRequestOptions {
  readonly identity: RequestIdentitySigner | undefined;
  readonly clusterName: string;
  /** Headers for all deployments. A request's own header of the same name wins. */
  readonly headers?: readonly SecretHeader[];
  readonly scheduler: Scheduler;
  readonly timeoutMs?: number;
}

/**
 * Returns a function that sends each discovery request over a new transport.
 *
 * @param connect creates the transport, which is closed after the response
 */
export function createDiscoverySender(
  connect: Connect,
  options: DeploymentRequestOptions,
): SendDiscoveryRequest {
  return async (request) =>
    await sendAndClose(connect(request), options, {
      ...request,
      method: "GET",
      path: DISCOVERY_PATH,
    });
}

/** Sends a discovery request with its own headers only, until the signal aborts it. */
export type SendUnsignedDiscovery = (
  request: DiscoverRequest,
  signal: AbortSignal,
) => Promise<DiscoverResponse>;

/** Returns a function that sends discovery requests without anything that identifies the node. */
export function createUnsignedSender(
  connect: Connect,
  scheduler: Scheduler,
): SendUnsignedDiscovery {
  return async (request, signal) => {
    const transport = connect(request);
    try {
      return await fetchWholeResponse(transport, {
        method: "GET",
        path: deploymentPath(request.uri, DISCOVERY_PATH),
        headers: request.headers,
        signal,
        scheduler,
        timeoutMs: UNSIGNED_TIMEOUT_MS,
        bodyBytesMax: DISCOVERY_BYTES_MAX,
      });
    } finally {
      await transport.close();
    }
  };
}

/**
 * Returns a function that sends POST requests to deployments. The requests of a `series` share one
 * transport; any other gets a new transport.
 */
export function createPostSender(
  connect: Connect,
  options: DeploymentRequestOptions,
): PostToDeployment {
  const shared = new WeakMap<AbortSignal, Transport>();
  return async (request) => {
    const { series } = request;
    const post = { ...request, method: "POST" } as const;
    if (series === undefined) return await sendAndClose(connect(request), options, post);
    series.throwIfAborted();
    const transport = shared.get(series) ?? connect(request);
    if (!shared.has(series)) series.addEventListener("abort", () => void transport.close());
    shared.set(series, transport);
    return await sendRequest(transport, options, post);
  };
}

/**
 * Resolves with whether a registered deployment answers. Every SDK serves this path without running
 * a handler, and any response counts, except that of a proxy whose backend is gone.
 */
export async function probeDeployment(
  transport: Transport,
  deployment: ResolvedDeployment,
  options: DeploymentRequestOptions,
): Promise<boolean> {
  const { uri, secretUri, httpVersion } = deployment;
  const headers = revealHeaders(deployment.additionalHeaders);
  const request = { uri, secretUri, httpVersion, headers, method: "GET", path: "/health" } as const;
  const wasUnconnected = transport.stats().connections === 0;
  return await sendRequest(transport, options, request).then(
    ({ status }) => !GATEWAY_STATUSES.includes(status),
    (error: unknown) => {
      // Under load, the probe may only have waited behind calls for a stream.
      // A new connection over HTTP/2 shows that the deployment is back, however slow it is.
      const { streamsActive, connecting, connections } = transport.stats();
      const hasConnected = wasUnconnected && connections > 0 && httpVersion === "h2";
      const isLate = error instanceof TransportError && error.code === "TIMEOUT";
      return isLate && (streamsActive > 0 || hasConnected) && connecting === 0;
    },
  );
}

/** The address of a deployment, and the options for connecting to it. */
export type DeploymentLocation = Omit<Parameters<SendDiscoveryRequest>[0], "headers" | "secretUri">;

type Connect = (location: DeploymentLocation) => Transport;
type DeploymentRequest = Omit<Parameters<PostToDeployment>[0], "body"> & {
  readonly method: "GET" | "POST";
  readonly body?: Uint8Array;
};

function sendAndClose(...parts: Parameters<typeof sendRequest>): Promise<DiscoverResponse> {
  const [transport] = parts;
  return sendRequest(...parts).finally(() => transport.close());
}

async function sendRequest(
  transport: Transport,
  { identity, clusterName, headers: defaults, scheduler, timeoutMs }: DeploymentRequestOptions,
  { headers, method, path, body, series, ...location }: DeploymentRequest,
): Promise<DiscoverResponse> {
  const response = await fetchWholeResponse(transport, {
    method,
    path: deploymentPath(revealUri(location), path),
    headers: [
      ...withDefaultHeaders(headers, defaults),
      ["x-restate-cluster-name", clusterName],
      ...(identity?.headersFor(path, undefined) ?? []),
    ],
    ...(body === undefined ? {} : { body }),
    ...(series === undefined ? {} : { signal: series }),
    scheduler,
    timeoutMs: timeoutMs ?? DISCOVERY_TIMEOUT_MS,
    bodyBytesMax: DISCOVERY_BYTES_MAX,
  });
  return { ...response, body: await decompress(response) };
}

type Decompress = (
  body: Uint8Array,
  options: { readonly maxOutputLength: number },
) => Promise<Uint8Array>;

const DECOMPRESSORS: ReadonlyMap<string, Decompress> = new Map<string, Decompress>([
  ["gzip", promisify(gunzip)],
  ["x-gzip", promisify(gunzip)],
  ["deflate", promisify(inflate)],
  ["br", promisify(brotliDecompress)],
  ["zstd", promisify(zstdDecompress)],
]);

/**
 * Decompresses a response. The request does not ask for compression, but some gateways add it
 * anyway.
 */
async function decompress({ headers, body }: DiscoverResponse): Promise<Uint8Array> {
  const encoding = headers.get("content-encoding")?.toLowerCase() ?? "";
  const run = DECOMPRESSORS.get(encoding);
  if (run === undefined) return body;
  try {
    return await run(body, { maxOutputLength: DISCOVERY_BYTES_MAX });
  } catch (cause) {
    const message = `Response body is not ${encoding}, or larger than ${DISCOVERY_BYTES_MAX} bytes`;
    throw Object.assign(new Error(message, { cause }), { code: "BODY_TOO_LARGE" });
  }
}
