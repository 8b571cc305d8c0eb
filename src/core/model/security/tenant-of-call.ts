/** Says which tenant an invocation belongs to. `tenant.ts` describes the forms of a tenant. */
import type { CallFlow } from "../flow/flow.ts";
import type { InvocationMetadata } from "../invocation-status.ts";
import type { InvocationTarget } from "../invocation-target.ts";
import {
  coversTenant,
  identityOfTenant,
  isKeyOfTenant,
  isTenantOfKeys,
  scopeOfTenant,
} from "./tenant.ts";

/** The fields of a request or an invocation that say whose it is. */
export interface OwnedCall extends Pick<InvocationMetadata, "target" | "invokedBy"> {
  readonly flow?: Pick<CallFlow, "tenant" | "isShared"> | undefined;
}

export const KEY_TAKEN_MESSAGE =
  "the idempotency key belongs to a call of another tenant or user, or of the backend. Put the " +
  'tenant or user into the key. With scopes, you can give the service stet.scope = "inherit"';

/** Returns the tenant of a call, unless its service was shared when the call was made. */
export function confiningTenantOf(flow: CallFlow | undefined): string | undefined {
  return flow?.isShared === true ? undefined : flow?.tenant;
}

/**
 * Whether a tenant's handler may get the result of an invocation, or signal it. One without a scope
 * belongs to the tenant whose call has started it.
 *
 * A tenant also reaches what others have started from its scope or its keys, such as a reminder
 * that a user cancels. A workflow's run is left out, since its key gives its id. Users may have a
 * key in common, so they get no result that way which can be another user's.
 */
export function isReachableByTenant(
  { target, invokedBy, flow }: OwnedCall,
  tenant: string,
  access: "result" | "signal" = "result",
): boolean {
  const owner = target.scope ?? flow?.tenant ?? "";
  if (identityOfTenant(tenant) === identityOfTenant(owner) && coversTenant(tenant, owner))
    return true;
  if (scopeOfTenant(owner) !== undefined) return false;
  const isInside = ({ scope, key }: InvocationTarget) =>
    scope === scopeOfTenant(tenant) && isKeyOfTenant(tenant, key);
  if (isInside(target)) return true;
  const mayBePrivate = isTenantOfKeys(tenant) && (owner !== "" || target.key !== undefined);
  if (target.handlerType === "workflow" || (mayBePrivate && access === "result")) return false;
  return invokedBy.kind === "service" && isInside(invokedBy.target);
}

/**
 * Whether a request has the id of another owner's invocation. Outside all scopes, tenants and the
 * backend derive the same id from one idempotency key.
 */
export function isKeyOfOtherOwner(request: OwnedCall, existing: OwnedCall): boolean {
  if (request.flow?.isShared === true || existing.flow?.isShared === true) return false;
  const [sender, owner] = [request.flow?.tenant, existing.flow?.tenant];
  // The ingress gives each user keys of their own, so a retry with another token joins its call.
  if (isTenantOfKeys(sender) && request.invokedBy.kind === "ingress") {
    return !isReachableByTenant(existing, "");
  }
  if (sender !== undefined) return !isReachableByTenant(existing, sender);
  return owner !== undefined && !isReachableByTenant(request, owner);
}
