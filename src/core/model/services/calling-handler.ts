/** Types that determine the scope and the release side of the calls that a handler makes. */
import type { ReleaseSide } from "../command.ts";
import type { DeploymentId } from "../ids/id-types.ts";
import type { InvocationTarget } from "../invocation-target.ts";

export interface ScopeRule {
  /** A handler's call without a scope gets the scope of its caller. */
  readonly inherits: boolean;
  /** A call that still has no scope after inheritance is refused. */
  readonly isRequired: boolean;
  /** The service's handlers can use only the streams, lists and links of their own scope. */
  readonly isConfined: boolean;
}

export interface CallingHandler {
  readonly target: Pick<InvocationTarget, "service" | "handler" | "scope">;
  /** The rule of the caller's service, in the deployment that the caller runs on. */
  readonly scopeRule?: ScopeRule | undefined;
  readonly deploymentId?: DeploymentId | undefined;
  /** Undefined unless a gradual release counts its attempt. */
  readonly side?: ReleaseSide | undefined;
}
