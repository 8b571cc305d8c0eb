/** Computes the partition key of a request to the ingress, as the nodes do. */
import {
  keyedPartitionKey,
  scopePartitionKey,
  serviceBucketOf,
  servicePartitionKey,
} from "#core/model/index";

/**
 * Returns undefined if any node is as good as another, or if the path does not tell. A wrong result
 * only makes a node forward the call, as for an object's handler that is named `send`.
 *
 * @param path starts with a slash, and has no query
 */
export function partitionKeyOfRequest(path: string, headers: Headers): bigint | undefined {
  const segments = decodeSegments(path);
  if (segments[0] !== "restate") {
    const isSend = segments.length > 2 && segments.at(-1) === "send";
    return partitionKeyOfTarget(isSend ? segments.slice(0, -1) : segments, headers);
  }
  const [, route, first, second] = segments;
  if (route === "call" || route === "send") return partitionKeyOfTarget(segments.slice(2), headers);
  if (route === "scope" && first !== undefined) return scopePartitionKey(first);
  if (route === "workflow" && second !== undefined) return keyedPartitionKey(second);
  return undefined;
}

/** The target is `service/key/handler` or `service/handler`. */
function partitionKeyOfTarget(target: readonly string[], headers: Headers): bigint | undefined {
  if (target.length === 3) return keyedPartitionKey(target[1] as string);
  const idempotencyKey = headers.get("idempotency-key");
  if (target.length !== 2 || idempotencyKey === null) return undefined;
  return servicePartitionKey(target[0] as string, serviceBucketOf(idempotencyKey));
}

function decodeSegments(path: string): readonly string[] {
  try {
    return path.slice(1).split("/").map(decodeURIComponent);
  } catch {
    // The node that gets the request reports the malformed escape.
    return [];
  }
}
