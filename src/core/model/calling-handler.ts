/** What decides the scope and the side of the calls that a handler makes. */
import type { ReleaseSide } from "./command.ts";
import type { DeploymentId } from "./ids.ts";
import type { InvocationTarget } from "./invocation-target.ts";

export interface ScopeRule {
  /** A handler's call without a scope gets the scope of its caller. */
  readonly inherits: boolean;
  /** A call that has no scope even then is refused. */
  readonly isRequired: boolean;
  /** The streams, lists and links of the service's own handlers are those of their scope. */
  readonly isConfined: boolean;
}

export interface CallingHandler {
  readonly target: Pick<InvocationTarget, "service" | "handler" | "scope">;
  /** Of its own service, in the deployment that it runs on. */
  readonly scopeRule?: ScopeRule | undefined;
  readonly deploymentId?: DeploymentId | undefined;
  /** Undefined unless a gradual release counts its attempt. */
  readonly side?: ReleaseSide | undefined;
}
