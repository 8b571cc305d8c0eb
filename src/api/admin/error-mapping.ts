import { PathSegmentError } from "#base/url-path";
import { ERRORS, type ErrorCode, findErrorDefinition, ServerError } from "#core/errors/index";
import { AdminError, restateCodeOf } from "./admin-error.ts";

/** Restate's message prefix for failures to reach a partition's leader. */
const ROUTING_FAILURE = "Error when routing the request internally. Reason: ";
const ROUTING_CODES: ReadonlySet<ErrorCode> = new Set([
  "PARTITION_NOT_LEADER",
  "PARTITION_UNAVAILABLE",
  "SHUTTING_DOWN",
]);

/**
 * Maps an error that a route has thrown to its response. Returns `undefined` for an unexpected
 * error, which is a bug.
 */
export function toAdminError(error: unknown): AdminError | undefined {
  if (error instanceof AdminError) return error;
  if (error instanceof PathSegmentError) return new AdminError("INVALID_ARGUMENT", error.message);
  if (error instanceof ServerError) return ofServerError(error);
  return error instanceof Error && "code" in error ? ofClusterError(error) : undefined;
}

function ofServerError(error: ServerError): AdminError | undefined {
  const { code, message } = error;
  const { status, retryable } = ERRORS[code];
  // A route's own query can run out of time or memory, which is no bug.
  if (status === 500 && code !== "QUERY_FAILED") return undefined;
  if (status === 401) {
    return new AdminError(code, message, { headers: { "www-authenticate": "Bearer" } });
  }
  if (error.details["retryAfterSeconds"] !== undefined) {
    const headers = { "retry-after": String(error.details["retryAfterSeconds"]) };
    return new AdminError(code, message, { headers });
  }
  // Word the overload error as the ingress does.
  if (code === "PARTITION_OVERLOADED") return temporary(code, `${message}. Try again`, error);
  if (ROUTING_CODES.has(code)) return temporary(code, `${ROUTING_FAILURE}${message}`, error);
  if (retryable && status === 503) return temporary(code, message, error);
  const restateCode = restateCodeOf(code);
  const printed = restateCode === undefined ? message : `[${restateCode}] ${message}`;
  return new AdminError(code, printed, { cause: error });
}

/** Maps transient cluster errors, such as a missing leader, a full queue or an unreachable node. */
function ofClusterError(error: Error & { readonly code: unknown }): AdminError | undefined {
  const definition = findErrorDefinition(String(error.code));
  if (definition?.status !== 503 || !definition.retryable) return undefined;
  return temporary(error.code as ErrorCode, `${ROUTING_FAILURE}${error.message}`, error);
}

/** Creates an error with a `retry-after` header, for a request that may succeed later. */
function temporary(code: ErrorCode, message: string, cause: Error): AdminError {
  return new AdminError(code, message, { headers: { "retry-after": "1" }, cause });
}
