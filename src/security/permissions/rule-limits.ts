/**
 * Which rules and counters of flow control a token with limits sees.
 *
 * The first part of a rule or level is the name of a scope, or of a limit that the calls of all
 * tenants share. A name can be both, and then the token of that scope must see neither.
 */
import type { Patterns } from "#core/model/role-names";
import { alternativesOf, fitsAll, isWithin, type TokenRestrictions } from "./limits.ts";

/** Whether calls from outside a scope may count against a limit with its name. */
export type IsShared = (name: string) => boolean;

/** A counter includes the calls of all services and keys, so the token has to see them all. */
export function seesLimit(
  limits: TokenRestrictions | undefined,
  path: string,
  isShared: IsShared,
): boolean {
  const [root = ""] = path.split("/");
  return alternativesOf(limits).some(
    (each) => fitsAll(each.services) && fitsAll(each.keys) && ownsRoot(each, root, isShared),
  );
}

/** The later parts of a pattern may name users, so tokens for some keys or services see none. */
export function seesRule(
  limits: TokenRestrictions | undefined,
  pattern: string,
  isShared: IsShared,
): boolean {
  const [root = "", ...below] = pattern.split("/");
  return alternativesOf(limits).some((each) => {
    if (fitsAll(each.keys) && fitsAll(each.services))
      return root === "*" || ownsRoot(each, root, isShared);
    if (below.some((part) => part !== "*")) return false;
    const namesUsers = fitsAll(each.scopes) && !fitsAll(each.keys);
    return root === "*" || (!namesUsers && ownsRoot(each, root, isShared));
  });
}

function ownsRoot({ scopes }: Patterns, root: string, isShared: IsShared): boolean {
  if (fitsAll(scopes)) return true;
  return root !== "*" && isWithin({ scopes }, { service: "", scope: root }) && !isShared(root);
}
