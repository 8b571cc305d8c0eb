import type { Clock } from "#base/clock";
import { revealHeaders, type Secret } from "#base/secret";
import { DISCOVERY_ACCEPT, parseManifest } from "#core/service-protocol/index";
import type {
  DeploymentConnection,
  DiscoveredDeployment,
  GoogleAuthSettings,
  LambdaSettings,
} from "#runtime/schema/index";
import { AdminError } from "./admin-error.ts";
import {
  type DiscoveryFailure,
  type DiscoveryFailureKind,
  discoveryError,
  discoveryStatusFailure,
  discoveryTransportFailure,
  onlyHttp1Error,
} from "./discovery-failure.ts";

/** A request for a deployment's manifest. */
export interface DiscoverRequest {
  /** The absolute address of the deployment. `/discover` is appended to its path. */
  readonly uri: string;
  /** The full address, if `uri` masks a secret part of it. */
  readonly secretUri: Secret | undefined;
  readonly httpVersion: "http1" | "h2";
  /** Present if the address is the ARN of a Lambda function. */
  readonly lambda?: LambdaSettings | undefined;
  readonly googleAuth?: GoogleAuthSettings | undefined;
  /**
   * The request headers, with lower-case names: `accept` first, then those registered with the
   * deployment.
   */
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
 * On failure it rejects with an error that has the transport's `code`.
 */
export type SendDiscoveryRequest = (request: DiscoverRequest) => Promise<DiscoverResponse>;

/** A POST request to a deployment. */
export interface DeploymentPostRequest extends DiscoverRequest {
  /** The path to append to the deployment's path. It starts with a slash. */
  readonly path: string;
  readonly body: Uint8Array;
  /**
   * Groups requests that may share connections: those with the same signal and address. Aborting
   * the signal closes the connections.
   */
  readonly series?: AbortSignal;
}

/**
 * Sends one POST request to a deployment, with the same added headers and errors as
 * `SendDiscoveryRequest`.
 */
export type PostToDeployment = (request: DeploymentPostRequest) => Promise<DiscoverResponse>;

export interface DiscoveryDependencies {
  readonly discover: SendDiscoveryRequest;
  readonly clock: Clock;
  readonly pause: (durationMs: number) => Promise<void>;
}

/** The client that waits for a registration. */
export interface RegistrationCaller {
  readonly userAgent: string | undefined;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
}

/** Maps Restate's codes for invalid manifests to Stet's error codes. */
const MANIFEST_CODES = {
  META0012: "PROTOCOL_VERSION_MISMATCH",
  META0013: "MANIFEST_INVALID",
} as const;

const FIRST_DELAY_MS = 100;
const DELAY_FACTOR = 2;
const DELAY_MS_MAX = 1_000;

/**
 * The time for which discovery retries after each kind of failure, counted from its first request.
 */
const RETRY_TIMEOUT_MS: Readonly<Record<DiscoveryFailureKind, number>> = {
  // Retry long enough for a process that has only just been started to open its port.
  refused: 2_000,
  // The retry period is long enough for a new host name to resolve.
  absent: 10_000,
  // The retry period is long enough for the process behind a published port to start.
  closed: 10_000,
  // The retry period is long enough for a machine or a container to start.
  unavailable: 60_000,
  failing: 1_500,
  final: 0,
};
/**
 * Matches the user agent of Restate's CLI. That client gives up after 13 s without showing a
 * reason, so discovery stops retrying sooner for it.
 */
const COMMAND_LINE = /^restate-cli\//;
const COMMAND_LINE_TIMEOUT_MS = 10_000;

/**
 * Fetches a deployment's manifest, with retries in case the deployment is still starting.
 *
 * @throws AdminError with the reason why discovery failed
 */
export async function discoverDeployment(
  { discover, clock, pause }: DiscoveryDependencies,
  target: DeploymentConnection,
  client: RegistrationCaller,
): Promise<DiscoveredDeployment> {
  const { uri, secretUri, httpVersion, lambda, googleAuth, additionalHeaders } = target;
  const headers = [["accept", DISCOVERY_ACCEPT] as const, ...revealHeaders(additionalHeaders)];
  const startedAtMs = clock.monotonicMs();
  let delayMs = FIRST_DELAY_MS;
  let hasAnsweredHttp1 = false;
  const request = { uri, secretUri, httpVersion, lambda, googleAuth, headers };
  for (;;) {
    const outcome = await ask(discover, request);
    if (!("error" in outcome)) return outcome;
    if (outcome.kind === "closed") {
      // HTTP/2 has to fail again after HTTP/1.1 has worked, since a deployment that speaks both
      // may have started between the two requests.
      if (hasAnsweredHttp1) throw onlyHttp1Error(uri, outcome.error.cause);
      hasAnsweredHttp1 = await answersHttp1(discover, request);
    }
    const elapsedMs = clock.monotonicMs() - startedAtMs;
    const restMs = retryTimeoutOf(outcome.kind, client) - elapsedMs;
    if (restMs <= 0 || client.signal.aborted) throw afterWaiting(outcome, elapsedMs);
    await pause(Math.min(delayMs, restMs));
    delayMs = Math.min(delayMs * DELAY_FACTOR, DELAY_MS_MAX);
  }
}

function retryTimeoutOf(
  kind: DiscoveryFailureKind,
  { userAgent = "" }: RegistrationCaller,
): number {
  const timeoutMs = RETRY_TIMEOUT_MS[kind];
  return COMMAND_LINE.test(userAgent) ? Math.min(timeoutMs, COMMAND_LINE_TIMEOUT_MS) : timeoutMs;
}

/**
 * Adds the time spent retrying to the error message, if the deployment was unreachable or
 * unavailable.
 */
function afterWaiting({ kind, error }: DiscoveryFailure, elapsedMs: number): AdminError {
  if (kind === "failing" || kind === "final") return error;
  const { code, message, cause } = error;
  const seconds = Math.round(elapsedMs / 1_000);
  const advice = `(tried for ${seconds} s; once the deployment answers, register it again)`;
  return new AdminError(code, `${message} ${advice}`, { cause });
}

/** True if the deployment responds over HTTP/1.1, with any status. */
function answersHttp1(discover: SendDiscoveryRequest, request: DiscoverRequest): Promise<boolean> {
  return discover({ ...request, httpVersion: "http1" }).then(
    () => true,
    () => false,
  );
}

async function ask(
  discover: SendDiscoveryRequest,
  request: DiscoverRequest,
): Promise<DiscoveredDeployment | DiscoveryFailure> {
  let response: DiscoverResponse;
  try {
    response = await discover(request);
  } catch (error) {
    return discoveryTransportFailure(error, request);
  }
  const { status, headers, body } = response;
  if (status < 200 || status > 299) return discoveryStatusFailure(response);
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
