/**
 * Says which tenant an invocation belongs to. A tenant is named by its scope, and "" stands for all
 * that has no scope.
 */
import type { CallFlow } from "../flow/flow.ts";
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
