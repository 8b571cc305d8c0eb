import { ServerError } from "#core/errors/index";
import { IngressError } from "./ingress-error.ts";

/** Retry advice for a caller whose request may or may not have been carried out. */
const ADVICE = {
  invoke:
    "If the request has an 'idempotency-key', it can be safely retried, " +
    "otherwise submitting it again may result in executing the invocation twice.",
  read: "You may safely retry the request.",
  complete: "Submitting the request again may result in executing the operation twice.",
} as const;

/** The kind of a request to a partition, which determines the retry advice. */
export type RetryAdviceKind = keyof typeof ADVICE;

/**
 * Rethrows an error from the partition client as an `IngressError`. Other errors are rethrown
 * unchanged.
 *
 * @throws always
 */
export function rethrowAsIngressError(error: unknown, operation: RetryAdviceKind): never {
  if (!(error instanceof ServerError)) throw error;
  const { code, message } = error;
  switch (code) {
    case "PARTITION_OVERLOADED":
      throw overloadedError(code);
    case "STORAGE_FULL":
      // Nothing was accepted, so any kind of request is safe to retry.
      throw new IngressError(code, `${message}. You may safely retry the request.`);
    case "CLUSTER_PAUSED":
    case "ROLE_INSUFFICIENT":
    case "KEY_DESTROYED":
    case "UPGRADE_UNFINISHED":
    case "REQUEST_ABORTED":
      throw new IngressError(code, message);
    case "PARTITION_UNAVAILABLE":
    case "PARTITION_NOT_LEADER":
    case "SHUTTING_DOWN":
      throw new IngressError(code, `internal routing error: ${message}. ${ADVICE[operation]}`);
    default:
      throw error;
  }
}

/**
 * The error for requests that are in flight when the server stops. Accepted invocations continue
 * later.
 */
export function shuttingDownError(): IngressError {
  return new IngressError("SHUTTING_DOWN", `the server is shutting down. ${ADVICE.invoke}`);
}

const OVERLOADED = "too many requests, the ingress is overloaded. Retry later.";
/** All refusals share these, since an overloaded node has no time to capture stack traces. */
const OVERLOADED_ERRORS = {
  TOO_MANY_REQUESTS: new IngressError("TOO_MANY_REQUESTS", OVERLOADED, ["retry-after", "1"]),
  PARTITION_OVERLOADED: new IngressError("PARTITION_OVERLOADED", OVERLOADED, ["retry-after", "1"]),
};

/** The error for a request that arrives while too much work is in flight. */
export function overloadedError(
  code: "TOO_MANY_REQUESTS" | "PARTITION_OVERLOADED" = "TOO_MANY_REQUESTS",
): IngressError {
  return OVERLOADED_ERRORS[code];
}
