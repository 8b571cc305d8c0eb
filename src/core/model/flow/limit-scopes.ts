/** Decides whether the level of a limit belongs to one tenant, who may then see its budgets. */
import { matchesWildcard } from "#base/fits-pattern";

/** Replaces an unreadable value in the path of a limit. */
export const MISSING_LIMIT_PART = "_";

/** No scope and no limit begins with this character. */
const SCOPE_LEVEL_MARK = "@";

/** Returns the level for a scope whose name is also that of a limit. */
export function separateScopeLevel(scope: string): string {
  return SCOPE_LEVEL_MARK + scope;
}

/** Returns the name that selects the partition of a first level. A scope's is in its partition. */
export function placementNameOf(level: string): string {
  return level.startsWith(SCOPE_LEVEL_MARK) ? level.slice(SCOPE_LEVEL_MARK.length) : level;
}

/** Describes the limits that registered services name, as far as that concerns scopes. */
export interface LimitScopes {
  /** Wildcard patterns for the first parts of limits. Calls of all scopes may count under them. */
  readonly shared: readonly string[];
  /** The first parts of the limits whose second part is always the scope of the call. */
  readonly scoped: readonly string[];
}

/** Returns true if only the calls of this scope count against a level. */
export function isLevelOfScope(limits: LimitScopes, level: string, scope: string): boolean {
  const [first = "", second] = level.split("/");
  if (limits.scoped.includes(first)) return second === scope && scope !== MISSING_LIMIT_PART;
  return first === scope && !limits.shared.some((pattern) => matchesWildcard(pattern, first));
}
