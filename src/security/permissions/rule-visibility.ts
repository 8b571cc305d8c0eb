/**
 * Decides which flow-control rules and usage counters a restricted token may see.
 *
 * The first component of a rule's or limit's path names either a scope, or a limit that all tenants
 * share. If a scope has the name of a shared limit, its token must not see that path, which
 * includes other tenants' calls.
 */
import type { AccessPatterns } from "#core/model/security/role-names";
import {
  isWithinRestrictions,
  matchesEverything,
  restrictionAlternatives,
  type TokenRestrictions,
} from "./token-restrictions.ts";

/**
 * Whether this name is a limit shared by all tenants, so that calls from outside the scope of the
 * same name may count against it.
 */
export type IsSharedLimit = (name: string) => boolean;

/**
 * Whether a token may see the counter of a limit. A counter includes the calls of all services and
 * keys, so the token must be allowed to see them all.
 */
export function seesLimit(
  limits: TokenRestrictions | undefined,
  path: string,
  isShared: IsSharedLimit,
): boolean {
  const [root = ""] = path.split("/");
  return restrictionAlternatives(limits).some(
    (each) =>
      matchesEverything(each.services) &&
      matchesEverything(each.keys) &&
      ownsRoot(each, root, isShared),
  );
}

/** Whether a token may see a counter that is known to count only the calls of this scope. */
export function seesScopeCounters(limits: TokenRestrictions, scope: string): boolean {
  return seesLimit(limits, scope, () => false);
}

/**
 * Whether a token may see a flow-control rule. A pattern's components after the first may name
 * users, so a token that is restricted to some keys or services sees a rule only if all those
 * components are `*`.
 */
export function seesRule(
  limits: TokenRestrictions | undefined,
  pattern: string,
  isShared: IsSharedLimit,
): boolean {
  const [root = "", ...below] = pattern.split("/");
  return restrictionAlternatives(limits).some((each) => {
    if (matchesEverything(each.keys) && matchesEverything(each.services))
      return root === "*" || ownsRoot(each, root, isShared);
    if (below.some((part) => part !== "*")) return false;
    const namesUsers = matchesEverything(each.scopes) && !matchesEverything(each.keys);
    return root === "*" || (!namesUsers && ownsRoot(each, root, isShared));
  });
}

function ownsRoot({ scopes }: AccessPatterns, root: string, isShared: IsSharedLimit): boolean {
  if (matchesEverything(scopes)) return true;
  return (
    root !== "*" &&
    isWithinRestrictions({ scopes }, { service: "", scope: root }) &&
    !isShared(root)
  );
}
