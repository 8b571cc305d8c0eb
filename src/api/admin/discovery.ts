import type { Clock } from "#base/clock";
import { revealHeaders, type Secret } from "#base/secret";
import { DISCOVERY_ACCEPT, parseManifest } from "#core/service-protocol/index";
import type {
  DeploymentConnection,
  DiscoveredDeployment,
  LambdaSettings,
} from "#runtime/schema/index";
import { AdminError } from "./admin-error.ts";
import {
  type DiscoveryFailure,
  discoveryError,
  type FailureKind,
  statusFailure,
  transportFailure,
} from "./discovery-failure.ts";

/** Where and how to ask a deployment for its manifest. */
export interface DiscoverRequest {
  /** Absolute address of the deployment; `/discover` goes behind its path. */
  readonly uri: string;
  /** The same, if `uri` hides a part of it. */
  readonly secretUri: Secret | undefined;
  readonly httpVersion: "http1" | "h2";
  /** Present if the address is the ARN of a Lambda function. */
  readonly lambda?: LambdaSettings | undefined;
  /** `accept`, then the headers registered with the deployment; names in lower case. */
  readonly headers: readonly (readonly [name: string, value: string])[];
}

/** The complete response of a deployment, whatever its status. */
export interface DiscoverResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
}

/**
 * Sends one discovery request, adding the headers that every request to a deployment carries
 * (cluster name, request identity).
 *
 * Rejects with an error that has the `code` of the transport.
 */
export type Discover = (request: DiscoverRequest) => Promise<DiscoverResponse>;

/** A request that brings a deployment something. */
export interface PostRequest extends DiscoverRequest {
  /** Behind the path of the deployment; starts with a slash. */
  readonly path: string;
  readonly body: Uint8Array;
  /** Requests to one place with the same series share their connections; its abort ends them. */
  readonly series?: AbortSignal;
}

/** Sends one POST request to a deployment; as `Discover` otherwise. */
export type Post = (request: PostRequest) => Promise<DiscoverResponse>;

export interface DiscoveryTools {
  readonly discover: Discover;
  readonly clock: Clock;
  readonly pause: (durationMs: number) => Promise<void>;
}

/** The client that waits for a registration. */
export interface DiscoveryClient {
  readonly userAgent: string | undefined;
  /** Aborted when it has left. */
  readonly signal: AbortSignal;
}

/** What is wrong with a manifest, by the code that the protocol has for it. */
const MANIFEST_CODES = {
  META0012: "PROTOCOL_VERSION_MISMATCH",
  META0013: "MANIFEST_INVALID",
} as const;

const FIRST_DELAY_MS = 100;
const DELAY_FACTOR = 2;
const DELAY_MS_MAX = 1_000;

/** How long discovery goes on asking after a failure, from its first request. */
const PATIENCE_MS: Readonly<Record<FailureKind, number>> = {
  // Enough for a process that was started together with the registration.
  refused: 2_000,
  // Enough for a name that is about to be known.
  absent: 10_000,
  // Enough for a machine or a container that has to start first.
  unavailable: 60_000,
  failing: 1_500,
  final: 0,
};
/** The official command line gives up after 13 s, and would then show no reason at all. */
const COMMAND_LINE = /^restate-cli\//;
const COMMAND_LINE_PATIENCE_MS = 10_000;

/**
 * Asks a deployment what it serves; one that is just starting is given time.
 *
 * @throws AdminError that says why it does not know
 */
export async function discoverDeployment(
  { discover, clock, pause }: DiscoveryTools,
  target: DeploymentConnection,
  client: DiscoveryClient,
): Promise<DiscoveredDeployment> {
  const { uri, secretUri, httpVersion, lambda, additionalHeaders } = target;
  const headers = [["accept", DISCOVERY_ACCEPT] as const, ...revealHeaders(additionalHeaders)];
  const startedAtMs = clock.monotonicMs();
  let delayMs = FIRST_DELAY_MS;
  for (;;) {
    const outcome = await ask(discover, { uri, secretUri, httpVersion, lambda, headers });
    if (!("error" in outcome)) return outcome;
    const elapsedMs = clock.monotonicMs() - startedAtMs;
    const restMs = patienceOf(outcome.kind, client) - elapsedMs;
    if (restMs <= 0 || client.signal.aborted) throw afterWaiting(outcome, elapsedMs);
    await pause(Math.min(delayMs, restMs));
    delayMs = Math.min(delayMs * DELAY_FACTOR, DELAY_MS_MAX);
  }
}

function patienceOf(kind: FailureKind, { userAgent = "" }: DiscoveryClient): number {
  const patienceMs = PATIENCE_MS[kind];
  return COMMAND_LINE.test(userAgent) ? Math.min(patienceMs, COMMAND_LINE_PATIENCE_MS) : patienceMs;
}

/** Says how long it was tried, where that is worth knowing. */
function afterWaiting({ kind, error }: DiscoveryFailure, elapsedMs: number): AdminError {
  if (kind === "failing" || kind === "final") return error;
  const { code, message, cause } = error;
  const seconds = Math.round(elapsedMs / 1_000);
  const advice = `(tried for ${seconds} s; once the deployment answers, register it again)`;
  return new AdminError(code, `${message} ${advice}`, { cause });
}

async function ask(
  discover: Discover,
  request: DiscoverRequest,
): Promise<DiscoveredDeployment | DiscoveryFailure> {
  let response: DiscoverResponse;
  try {
    response = await discover(request);
  } catch (error) {
    return transportFailure(error, request);
  }
  const { status, headers, body } = response;
  if (status < 200 || status > 299) return statusFailure(response);
  const parsed = parseManifest(headers.get("content-type"), body);
  if (!parsed.ok) {
    const code = parsed.code === undefined ? "MANIFEST_UNREADABLE" : MANIFEST_CODES[parsed.code];
    return { kind: "final", error: discoveryError(code, parsed.message) };
  }
  const { protocolMode, minProtocolVersion, maxProtocolVersion, services, lambdaCompression } =
    parsed.manifest;
  if (request.lambda !== undefined && protocolMode === "bidi-stream") {
    const message =
      "the function asks for bidirectional streams, which AWS Lambda does not have. Use the " +
      "handler that the SDK makes for Lambda";
    return { kind: "final", error: discoveryError("DEPLOYMENT_NEEDS_STREAMS", message) };
  }
  const sdkVersion = headers.get("x-restate-server");
  const versions = { minProtocolVersion, maxProtocolVersion, sdkVersion };
  return { protocolMode, ...versions, services, lambdaCompression };
}
