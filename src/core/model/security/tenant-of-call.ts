/**
 * Says which tenant an invocation belongs to. A tenant is named by its scope, and "" stands for all
 * that has no scope.
 */
import type { CallFlow } from "../flow/flow.ts";
import type { InvocationMetadata } from "../invocation-status.ts";
import type { InvocationTarget } from "../invocation-target.ts";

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
export function isReachableByTenant(call: InvocationMetadata, tenant: string): boolean {
  const { target, invokedBy } = call;
  const owner = owningTenantOf(call);
  if (owner !== "" || target.handlerType === "workflow") return owner === tenant;
  return tenant === "" || (invokedBy.kind === "service" && invokedBy.target.scope === tenant);
}
