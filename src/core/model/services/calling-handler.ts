/**
 * Types that describe a calling handler. They determine the scope of its calls, and whether those
 * go to the new or old deployment of a gradual release.
 */
import type { ReleaseSide } from "../command.ts";
import type { DeploymentId } from "../ids/id-types.ts";
import type { InvocationTarget } from "../invocation-target.ts";

export interface ScopeRule {
  /** A handler's call without a scope gets the scope of its caller. */
  readonly inherits: boolean;
  /** A call that still has no scope after inheritance is refused. */
  readonly isRequired: boolean;
  /**
   * The service's handlers can use only the streams, object lists and signed links of their own
   * scope.
   */
  readonly isConfined: boolean;
}

export interface CallingHandler {
  readonly target: Pick<InvocationTarget, "service" | "handler" | "scope">;
  /**
   * How the caller's service treats scopes (its `stet.scope` metadata), in the deployment that the
   * caller runs on.
   */
  readonly scopeRule?: ScopeRule | undefined;
  /** The tenant to which a token confines the caller; see `CallFlow.tenant`. */
  readonly tenant?: string | undefined;
  /** The caller is a job that has failed, and may call only its own `onFailure`. */
  readonly isFailedJob?: boolean | undefined;
  /** The end user whose debounces, batches and singletons the caller joins. */
  readonly user?: string | undefined;
  readonly deploymentId?: DeploymentId | undefined;
  /**
   * Says whether the caller runs on the new or the old deployment of a gradual release. Undefined
   * unless such a release counts the caller's attempt.
   */
  readonly side?: ReleaseSide | undefined;
}
