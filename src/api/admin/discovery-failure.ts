import { SECRET_MASK } from "#base/secret";
import { adviceOnAppRefusal, describeRedirect } from "#core/errors/app-refusals";
import type { ErrorCode } from "#core/errors/index";
import { CredentialsError } from "#platform/aws/index";
import { AdminError, restateCodeOf } from "./admin-error.ts";
import type { DiscoverRequest, DiscoverResponse } from "./discovery.ts";

/** Classifies a failed discovery request. The kind determines how long discovery keeps retrying. */
export type DiscoveryFailureKind =
  /** The host refused the connection, so no process listens on the port. */
  | "refused"
  /** The host is unreachable or its name does not resolve, which may be temporary. */
  | "absent"
  /**
   * The peer closed a cleartext HTTP/2 connection without an answer. It may speak only HTTP/1.1, as
   * workerd does, or TLS, or be the published port of a container that is still starting.
   */
  | "closed"
  /** A proxy in front of the deployment reports that it is not available yet. */
  | "unavailable"
  /** Any other failure that a retry may fix. */
  | "failing"
  | "final";

/** Characters of a response body that an error message shows. */
const PRINTED_BODY_MAX = 2_000;

/** Matches a JWT, even a truncated one. Some error pages repeat the headers of the request. */
const JWT = /\beyJ[\w-]+\.[\w.-]*/g;

const UNAVAILABLE_STATUSES = new Set([408, 429, 502, 503, 504]);
const ABSENT_FAILURES = new Set(["CONNECT_FAILED", "CONNECT_TIMEOUT"]);
/** The transport's error codes that indicate a deployment without HTTP/2 support. */
const HTTP_2_FAILURES = new Set(["PROTOCOL_ERROR", "ALPN_MISMATCH"]);
const FINAL_FAILURES = new Set([
  "ADDRESS_FORBIDDEN",
  ...HTTP_2_FAILURES,
  "BODY_TOO_LARGE",
  "INVALID_REQUEST",
  "LAMBDA_REFUSED",
  // Do not retry after a timeout, because the deployment has had enough time for a cold start.
  "TIMEOUT",
]);
const LOOPBACK = /^https?:\/\/(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])[:/]/;
const STATUS_NAMES: ReadonlyMap<number, string> = new Map([
  [301, "Moved Permanently"],
  [302, "Found"],
  [307, "Temporary Redirect"],
  [308, "Permanent Redirect"],
  [400, "Bad Request"],
  [401, "Unauthorized"],
  [403, "Forbidden"],
  [405, "Method Not Allowed"],
  [408, "Request Timeout"],
  [415, "Unsupported Media Type"],
  [429, "Too Many Requests"],
  [500, "Internal Server Error"],
  [501, "Not Implemented"],
  [502, "Bad Gateway"],
  [503, "Service Unavailable"],
  [504, "Gateway Timeout"],
]);

/** A discovery request that did not lead to a manifest. */
export interface DiscoveryFailure {
  readonly kind: DiscoveryFailureKind;
  readonly error: AdminError;
}

export function discoveryStatusFailure(response: DiscoverResponse): DiscoveryFailure {
  const { status } = response;
  // A mount without keys stays unavailable until somebody acts on its remedy.
  const needsKeys = Buffer.from(response.body).includes('"MOUNT_NOT_CONFIGURED"');
  const kind =
    UNAVAILABLE_STATUSES.has(status) && !needsKeys
      ? "unavailable"
      : status === 500
        ? "failing"
        : "final";
  const hint =
    "Make sure the provided URI has the correct path where the Restate SDK endpoint is mounted. ";
  const reason = describeAppRefusal(response) ?? describeErrorResponse(response, hint);
  return { kind, error: discoveryError("DEPLOYMENT_UNREACHABLE", reason) };
}

export function discoveryTransportFailure(
  cause: unknown,
  { uri, httpVersion }: Pick<DiscoverRequest, "uri" | "httpVersion">,
): DiscoveryFailure {
  const transportCode = codeOf(cause);
  if (httpVersion === "h2" && HTTP_2_FAILURES.has(transportCode)) {
    return { kind: "final", error: onlyHttp1Error(uri, cause) };
  }
  if (transportCode === "ADDRESS_FORBIDDEN" && cause instanceof Error) {
    return { kind: "final", error: discoveryError("DEPLOYMENT_FORBIDDEN", cause.message, cause) };
  }
  if (isIdTokenFailure(cause)) {
    const isTemporary = cause.cause instanceof CredentialsError && cause.cause.isTemporary;
    const error = discoveryError("DEPLOYMENT_AUTH_FAILED", cause.message, cause);
    return { kind: isTemporary ? "failing" : "final", error };
  }
  const tlsProblem = describeTlsProblem(cause);
  const reason = tlsProblem ?? `${describe(cause)}${hintFor(cause, uri)}`;
  const message = prefixWithDeploymentUri(uri, reason);
  const error = discoveryError("DEPLOYMENT_UNREACHABLE", message, cause);
  if (tlsProblem !== undefined) return { kind: "final", error };
  const isClosed =
    httpVersion === "h2" && transportCode === "CONNECT_FAILED" && isSilentListener(cause, uri);
  return { kind: isClosed ? "closed" : kindOf(transportCode, cause), error };
}

export function onlyHttp1Error(uri: string, cause: unknown): AdminError {
  const reason = "server possibly supports only HTTP1.1, consider discovery with --use-http1.1.";
  return discoveryError("DEPLOYMENT_SPEAKS_HTTP_1", prefixWithDeploymentUri(uri, reason), cause);
}

/** Whether a request failed because it got no ID token, or the deployment refused the token. */
export function isIdTokenFailure(error: unknown): error is Error {
  return codeOf(error) === "ID_TOKEN_FAILED";
}

/** Prefixes a reason with the deployment's URI, unless the transport has already done so. */
export function prefixWithDeploymentUri(uri: string, reason: string): string {
  const start = `error when calling '${uri}': `;
  return reason.startsWith(start) ? reason : start + reason;
}

function kindOf(transportCode: string, error: unknown): DiscoveryFailureKind {
  if (error instanceof Error && codeOf(error.cause) === "ECONNREFUSED") return "refused";
  if (ABSENT_FAILURES.has(transportCode)) return "absent";
  return FINAL_FAILURES.has(transportCode) ? "final" : "failing";
}

/**
 * Explains a TLS failure, or returns `undefined` for other errors. TLS failures are permanent, and
 * their original messages are unhelpful.
 */
function describeTlsProblem(error: unknown): string | undefined {
  const cause = error instanceof Error ? error.cause : undefined;
  const code = codeOf(cause);
  if (/^(?:ERR_SSL_WRONG_VERSION|ERR_SSL_PACKET_LENGTH|EPROTO)/.test(code)) {
    return "the deployment does not speak TLS; register it with http:// instead of https://";
  }
  if (!/CERT|UNABLE_TO_VERIFY/.test(code)) return undefined;
  // Keep only the first part of Node's error message. The rest recommends command-line flags.
  const reason = (cause as Error).message.split(";", 1)[0];
  return (
    `its certificate is not accepted (${reason}). Use one that is valid for this host, and add ` +
    "its authority to those that the system of this server trusts"
  );
}

/**
 * Creates a discovery error. Clients show only the message, so it begins with Restate's code if
 * there is one.
 */
export function discoveryError(code: ErrorCode, message: string, cause?: unknown): AdminError {
  const restateCode = restateCodeOf(code);
  const prefix = restateCode === undefined ? "" : `[${restateCode}] `;
  return new AdminError(code, `${prefix}${message}`, { cause });
}

/** True if a failure to connect shows that a cleartext port is open, but has sent nothing. */
function isSilentListener(error: unknown, uri: string): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return uri.startsWith("http:") && (cause === undefined || codeOf(cause) === "ECONNRESET");
}

function hintFor(error: unknown, uri: string): string {
  if (!ABSENT_FAILURES.has(codeOf(error))) return "";
  if (isSilentListener(error, uri)) {
    return ". Something listens there that does not answer; if it speaks TLS, use https://";
  }
  if (error instanceof Error && codeOf(error.cause) === "HPE_INVALID_CONSTANT") {
    return ". The answer is not HTTP/1.1; if it is HTTP/2, register it without --use-http1.1";
  }
  const containerHint = LOOPBACK.test(uri)
    ? ". If this server runs in a container, that address is the container itself: use the name " +
      "under which it reaches the deployment, such as host.docker.internal"
    : "";
  return (
    ". Make sure that the deployment is running " +
    `and that host and port are right${containerHint}`
  );
}

/** Describes an unsuccessful response. `notFoundHint` is added for status 404. */
export function describeErrorResponse(response: DiscoverResponse, notFoundHint: string): string {
  const { status, headers } = response;
  const printedHeaders = [...headers].map(([name, value]) => `"${name}": "${value}"`).join(", ");
  const hint = status === 404 ? notFoundHint : "";
  return (
    `${describeStatus(response)}. ${hint}` +
    `Response headers: {${printedHeaders}}. Body: ${describeBody(response)}`
  ).replace(JWT, SECRET_MASK);
}

/** Returns a short message with the remedy, if the status is one with which web apps refuse. */
function describeAppRefusal(response: DiscoverResponse): string | undefined {
  const status = describeStatus(response);
  const advice = adviceOnAppRefusal(response.status, status);
  if (advice === undefined) return undefined;
  // Django in debug mode names the cause, and then lists all its settings.
  const [cause = ""] = describeBody(response).split("\n\n", 1);
  const body = response.status === 400 && cause !== "" ? `. Body: ${cause}` : "";
  return `${status}. ${advice}${body}`.replace(JWT, SECRET_MASK);
}

function describeStatus({ status, headers }: DiscoverResponse): string {
  const printed = `${status} ${STATUS_NAMES.get(status) ?? ""}`.trim();
  return `got status code '${printed}'${describeRedirect(status, headers.get("location"))}`;
}

/** Frameworks call plain texts HTML too, so only a body that begins with a tag is a page. */
function describeBody({ body }: DiscoverResponse): string {
  const text = new TextDecoder().decode(body.subarray(0, PRINTED_BODY_MAX));
  if (!/^\s*<(?:!doctype|!--|html|head|body|meta|h1)/i.test(text)) return text;
  const title = /<(?:title|h1)[^>]*>([^<]+)</i.exec(text)?.[1]?.replace(/\s+/g, " ").trim();
  return title ? `a web page, "${title}"` : "a web page";
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { message, cause } = error;
  // Do not repeat a cause that the transport's message already quotes.
  if (!(cause instanceof Error) || message.includes(cause.message)) return message;
  return `${message}: ${cause.message}`;
}
