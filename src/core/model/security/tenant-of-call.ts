/**
 * Says which tenant an invocation belongs to. A tenant is named by its scope, and "" stands for all
 * that has no scope.
 */
import type { CallFlow } from "../flow/flow.ts";
import type { InvocationMetadata } from "../invocation-status.ts";
import type { InvocationTarget } from "../invocation-target.ts";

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
 * backend's call in its scope has started without one, such as a reminder that a user cancels. A
 * workflow's run is left out, since its key gives its id.
 */
export function isReachableByTenant(call: OwnedCall, tenant: string): boolean {
  const { target, invokedBy } = call;
  const owner = owningTenantOf(call);
  if (owner !== "" || target.handlerType === "workflow") return owner === tenant;
  return tenant === "" || (invokedBy.kind === "service" && invokedBy.target.scope === tenant);
}

/**
 * Whether a request has the id of another owner's invocation. Outside all scopes, tenants and the
 * backend derive the same id from one idempotency key.
 */
export function isKeyOfOtherOwner(request: OwnedCall, existing: OwnedCall): boolean {
  if (request.flow?.isShared === true || existing.flow?.isShared === true) return false;
  const [sender, owner] = [request.flow?.tenant, existing.flow?.tenant];
  if (sender !== undefined) return !isReachableByTenant(existing, sender);
  return owner !== undefined && !isReachableByTenant(request, owner);
}
