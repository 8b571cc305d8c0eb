/** Says which tenant an invocation belongs to. `tenant.ts` describes the forms of a tenant. */
import type { CallFlow } from "../flow/flow.ts";
import type { InvocationMetadata } from "../invocation-status.ts";
import type { InvocationTarget } from "../invocation-target.ts";
import { isKeyOfTenant, isTenantOfKeys, scopeOfTenant } from "./tenant.ts";

/** The fields of a request or an invocation that say whose it is. */
type OwnedCall = Pick<InvocationMetadata, "target" | "invokedBy" | "flow">;

export const KEY_TAKEN_MESSAGE =
  "the idempotency key belongs to a call of another tenant, or of the backend. Give the called " +
  'service stet.scope = "inherit" or "shared", or put the tenant into the key';

/** An invocation without a scope belongs to the tenant whose call has started it, if any. */
export function owningTenantOf({
  target,
  flow,
}: {
  readonly target: Pick<InvocationTarget, "scope">;
  readonly flow?: CallFlow | undefined;
}): string {
  return target.scope ?? flow?.tenant ?? "";
}

/**
 * Whether a tenant's handler may attach to an invocation or signal it. That includes what a
 * backend's call in the tenant has started outside it, such as a reminder that a user cancels. A
 * workflow's run is left out, since its key gives its id.
 */
export function isReachableByTenant(call: OwnedCall, tenant: string): boolean {
  const { target, invokedBy } = call;
  const owner = owningTenantOf(call);
  if (owner === tenant || scopeOfTenant(owner) !== undefined) return owner === tenant;
  const isInside = ({ scope, key }: InvocationTarget) =>
    scope === scopeOfTenant(tenant) && isKeyOfTenant(tenant, key);
  if (isInside(target)) return true;
  const isRun = target.handlerType === "workflow";
  return !isRun && invokedBy.kind === "service" && isInside(invokedBy.target);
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
