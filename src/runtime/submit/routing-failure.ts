import { ServerError } from "#core/errors/index";
import { IngressError } from "./ingress-error.ts";

/** What a caller may do when it is not known whether its request was carried out. */
const ADVICE = {
  invoke:
    "If the request has an 'idempotency-key', it can be safely retried, " +
    "otherwise submitting it again may result in executing the invocation twice.",
  read: "You may safely retry the request.",
  complete: "Submitting the request again may result in executing the operation twice.",
} as const;

/** What a request does to a partition, as far as the advice for a retry goes. */
export type PartitionOperation = keyof typeof ADVICE;

/**
 * Turns a rejection of the partition client into a refusal; anything else passes.
 *
 * @throws always
 */
export function refuseRoutingFailure(error: unknown, operation: PartitionOperation): never {
  if (!(error instanceof ServerError)) throw error;
  const { code, message } = error;
  switch (code) {
    case "PARTITION_OVERLOADED":
      throw overloaded(code);
    case "STORAGE_FULL":
      // Nothing was accepted, so that the request can be sent again, whatever it does.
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

/** Refusal of what is still under way when the server stops; accepted invocations go on later. */
export function shuttingDown(): IngressError {
  return new IngressError("SHUTTING_DOWN", `the server is shutting down. ${ADVICE.invoke}`);
}

/** Refusal when too much is in flight. */
export function overloaded(
  code: "TOO_MANY_REQUESTS" | "PARTITION_OVERLOADED" = "TOO_MANY_REQUESTS",
): IngressError {
  const text = "too many requests, the ingress is overloaded. Retry later.";
  return new IngressError(code, text, ["retry-after", "1"]);
}
