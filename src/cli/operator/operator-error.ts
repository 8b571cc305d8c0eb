import { errorMessage } from "#base/error-message";
import { PathSegmentError } from "#base/url-path";
import { adviceOnAppRefusal, WEB_PAGE_ADVICE } from "#core/errors/app-refusals";
import { type ErrorCode, findErrorDefinition } from "#core/errors/index";

/**
 * The exit code of a command: 0 success; 1 refused, failed or unhealthy; 2 wrong usage or not
 * supported. Commands that use the admin API have more: 3 not confirmed, 4 not found, 5 no
 * connection, 6 forbidden, 7 declined or stopped waiting, 8 server error, 9 undone by a restore.
 */
export type ExitCode = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9;

/** The requested resource does not exist. */
export const EXIT_NOT_FOUND = 4;
/** The node cannot be reached. */
export const EXIT_NETWORK = 5;
/** The caller may not do this. */
export const EXIT_FORBIDDEN = 6;
/** The request failed in the server. */
export const EXIT_SERVER = 8;

export interface OperatorErrorOptions {
  readonly exitCode?: ExitCode;
  /** Advice that replaces the one in the table of errors. An empty string prints no advice. */
  readonly advice?: string;
  readonly cause?: unknown;
}

/** The failure of a command, with the message, advice and exit code for the operator. */
export class OperatorError extends Error {
  override readonly name = "OperatorError";
  /** A stable identifier for scripts. */
  readonly code: ErrorCode;
  readonly exitCode: ExitCode;
  readonly advice: string | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    { exitCode = 1, advice, cause }: OperatorErrorOptions = {},
  ) {
    super(message, { cause });
    this.code = code;
    this.exitCode = exitCode;
    this.advice = advice;
  }
}

/** Returns whether the node is unreachable or cannot respond now, so that a retry may succeed. */
export function isTemporaryFailure(error: unknown): boolean {
  const { code, exitCode } = error as Partial<OperatorError>;
  return exitCode === EXIT_NETWORK || exitCode === EXIT_SERVER || code === "TOO_MANY_REQUESTS";
}

/** Creates the error for invalid arguments or options. */
export function usageError(message: string): OperatorError {
  return new OperatorError("USAGE", message, { exitCode: 2 });
}

/** Creates the error for a resource that a command names and that does not exist. */
export function notFound(
  message: string,
  advice?: string,
  code: ErrorCode = "NOTHING_FOUND",
): OperatorError {
  return new OperatorError(code, message, { exitCode: EXIT_NOT_FOUND, ...(advice && { advice }) });
}

/** Converts any error into the code, message, hint and exit code that the operator sees. */
export function toCommandFailure(error: unknown): {
  readonly code: string;
  readonly message: string;
  readonly hint: string | undefined;
  readonly exitCode: ExitCode;
} {
  if (error instanceof PathSegmentError) {
    const hint = 'If something has this name, send the request with "curl --path-as-is"';
    return { code: "USAGE", message: error.message, hint, exitCode: 2 };
  }
  const { code, exitCode = 1, advice } = error as Partial<OperatorError>;
  const message = errorMessage(error);
  // An error without a code comes from the CLI itself, so it gets no hint to check a node's log.
  const hint = advice ?? (code && adviceOn(code, message));
  return { code: code ?? "INTERNAL", message, hint: hint === "" ? undefined : hint, exitCode };
}

/**
 * Matches a deployment's status in a node's message on discovery or on a replay. The admin API has
 * the status only as text, since programs expect `DEPLOYMENT_UNREACHABLE` for every status.
 */
const DEPLOYMENT_STATUS = /(?:got status code '|It answers with status )(\d{3})\b/;

function adviceOn(code: ErrorCode, message: string): string | undefined {
  const status = code === "DEPLOYMENT_UNREACHABLE" ? DEPLOYMENT_STATUS.exec(message) : null;
  if (status !== null && message.includes('"MOUNT_NOT_CONFIGURED"'))
    return "The app runs, but cannot serve its handlers. Check its log and REQUEST_IDENTITY_KEYS";
  const advice = status && adviceOnDeploymentStatus({ status: Number(status[1]), message }, "node");
  if (message.includes(advice ?? WEB_PAGE_ADVICE))
    return "The app runs, but does not pass the request on to its handlers";
  return advice ?? findErrorDefinition(code)?.advice;
}

/** Returns advice on the status of a deployment's response, if the status reveals the cause. */
export function adviceOnDeploymentStatus(
  { status, message }: { readonly status: number; readonly message: string },
  sender: "node" | "command",
): string | undefined {
  if (status === 404)
    return "Check the path. Handlers inside a web app have one, such as /api/stet";
  if (status === 413) {
    return (
      "A replay sends a whole journal in one request: raise the maximum request size of the " +
      "proxy in front of the deployment"
    );
  }
  if (status !== 401 && status !== 403) return adviceOnAppRefusal(status, message);
  const advice =
    "The deployment needs credentials: add --extra-header name=value, or --gcp-id-token for a " +
    "private Cloud Run service. In a web app, exempt the handlers' path from the sign-in";
  return sender === "node"
    ? `${advice}. If it checks signatures, it needs the public key of the node's ` +
        "request-identity-private-key-pem-file"
    : `${advice}. This check sends neither the node's signature nor its ` +
        'additional-request-headers; --replaces, "stet deployments register --require-replay" ' +
        "and --deployment with an id do";
}

/** Returns the reason for a connection failure in plain words. */
export function connectionFailureReason(error: unknown): string {
  const { message, cause, errors } = error as Partial<AggregateError>;
  const inner = error instanceof OperatorError ? cause : errors?.at(-1);
  if (inner !== undefined) return connectionFailureReason(inner);
  if (message?.includes("ECONNREFUSED")) return "nothing listens there";
  if (/ENOTFOUND|EAI_AGAIN/.test(message ?? "")) return "there is no such host";
  if (message?.includes("wrong version number")) return "it has no TLS: write http://";
  return message ?? String(error);
}
