/** Validates scopes and limit keys, which decide with which other calls a call shares capacity. */

import { findScopeNameProblem } from "#core/model/ids/scope-name";
import type { ServiceType } from "#core/model/index";

/** The flow control features that are enabled. */
export interface FlowFeatures {
  /** Whether calls may have scopes and limit keys. */
  readonly scopes: boolean;
  /** Whether calls to virtual objects may have scopes. */
  readonly scopedVirtualObjects: boolean;
}

export const ALL_FLOW_FEATURES: FlowFeatures = { scopes: true, scopedVirtualObjects: true };

/** The reason for refusing a call's scope or limit key. Each API words its own message for it. */
export type ScopeOrLimitKeyProblem =
  | { readonly kind: "scope-malformed"; readonly reason: string }
  | { readonly kind: "scopes-off" }
  | { readonly kind: "scoped-objects-off" }
  | { readonly kind: "limit-key-malformed"; readonly reason: string }
  | { readonly kind: "limit-key-without-scope" };

/** A value that passed its checks, or the problem that they found. */
export type ScopeCheckResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly problem: ScopeOrLimitKeyProblem };

const LIMIT_KEY_COMPONENTS_MAX = 2;
const NONE: ScopeCheckResult<undefined> = { ok: true, value: undefined };

/** Checks the scope of a call to a service of some type. */
export function checkScope(
  scope: string | undefined,
  serviceType: ServiceType,
  features: FlowFeatures,
): ScopeCheckResult<string | undefined> {
  if (scope === undefined) return NONE;
  const reason = findScopeNameProblem(scope);
  if (reason !== undefined) return refuse({ kind: "scope-malformed", reason });
  if (!features.scopes) return refuse({ kind: "scopes-off" });
  if (serviceType === "virtual-object" && !features.scopedVirtualObjects) {
    return refuse({ kind: "scoped-objects-off" });
  }
  return { ok: true, value: scope };
}

/**
 * Checks a limit key, `l1` or `l1/l2`, of a call with that scope.
 *
 * The empty string is no key, and one trailing slash is dropped.
 */
export function checkLimitKey(
  limitKey: string | undefined,
  scope: string | undefined,
): ScopeCheckResult<string | undefined> {
  if (limitKey === undefined || limitKey === "") return NONE;
  const components = limitKey.split("/");
  if (components.length > 1 && components.at(-1) === "") components.pop();
  for (const component of components.slice(0, LIMIT_KEY_COMPONENTS_MAX)) {
    const problem = findScopeNameProblem(component);
    if (problem === undefined) continue;
    const reason = `invalid limit-key component: ${problem}`;
    return refuse({ kind: "limit-key-malformed", reason });
  }
  if (components.length > LIMIT_KEY_COMPONENTS_MAX) {
    const reason = "too many path components in the given limit-key (max 2)";
    return refuse({ kind: "limit-key-malformed", reason });
  }
  if (scope === undefined) return refuse({ kind: "limit-key-without-scope" });
  return { ok: true, value: components.join("/") };
}

function refuse(problem: ScopeOrLimitKeyProblem): ScopeCheckResult<never> {
  return { ok: false, problem };
}
