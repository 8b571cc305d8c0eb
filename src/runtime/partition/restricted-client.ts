import { ServerError } from "#core/errors/index";
import {
  allowedKeyPatterns,
  describeRestrictionRefusal,
  isLimitedToScopes,
  isWithinRestrictions,
  type RestrictedTarget,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import type { PartitionClient, PartitionReply, PartitionRequest } from "./client.ts";
import { traitsOfRequest } from "./rpc/request-kinds.ts";

/**
 * Wraps a client so that it reaches only what a token's restrictions allow. Other requests reject
 * with `ServerError` code `ROLE_INSUFFICIENT` before anything is changed or revealed.
 *
 * @param onOutside called for each refused request
 */
export function restrictClient(
  client: PartitionClient,
  limits: TokenRestrictions,
  onOutside: () => void = () => undefined,
): PartitionClient {
  const check = (belongings: RestrictedTarget): void => {
    if (isWithinRestrictions(limits, belongings)) return;
    onOutside();
    throw outsideRestrictionsError(limits);
  };
  const progress: PartitionClient["progress"] = async (...args) => {
    const found = await client.progress(...args);
    if (found !== undefined) check(found.target);
    return found;
  };
  return {
    progress,
    localBuckets: (service) => client.localBuckets(service),
    async request(id, request, caller): Promise<PartitionReply> {
      const named = belongingsOf(request, limits);
      const owner = named ?? (await progress({ invocationId: id, known: undefined }))?.target;
      // The invocation does not exist, so its owner cannot be checked. Do not forward the request:
      // it could reach an invocation that is just being created.
      if (owner === undefined) return GONE;
      check(owner);
      if (request.kind !== "restart-invocation")
        return client.request(id, asRestricted(request), caller);
      const keys = allowedKeyPatterns(limits, owner);
      const ofToken = {
        ...(keys && { tokenLimits: { keys } }),
        ...(isLimitedToScopes(limits, owner) && { isOfTenant: true }),
      };
      return client.request(id, { ...request, ...ofToken }, caller);
    },
    async requestByPartitionKey(partitionKey, request, caller): Promise<PartitionReply> {
      const named = belongingsOf(request, limits);
      if (named === undefined) throw new Error(`${request.kind} is about an invocation`);
      check(named);
      return client.requestByPartitionKey(partitionKey, request, caller);
    },
  };
}

/** Marks a request that waits for a result as that of a tenant or an end user. */
export function asRestricted(request: PartitionRequest): PartitionRequest {
  const isCall = request.kind === "append-invocation" && request.mode === "call";
  return isCall || request.kind === "attach-invocation"
    ? { ...request, isRestricted: true }
    : request;
}

const GONE: PartitionReply = { kind: "not-found" };

/** Returns the error for a request that is outside a token's restrictions. */
export function outsideRestrictionsError(limits: TokenRestrictions): ServerError {
  return new ServerError("ROLE_INSUFFICIENT", describeRestrictionRefusal(limits));
}

/**
 * Returns the service, scope and key that a request names, or undefined if it names only an
 * invocation. Throws for a request that concerns the whole cluster.
 */
function belongingsOf(
  request: PartitionRequest,
  limits: TokenRestrictions,
): RestrictedTarget | undefined {
  const owner = traitsOfRequest(request).owner(request);
  if (owner === "cluster") throw outsideRestrictionsError(limits);
  return "service" in owner ? owner : undefined;
}
