import { fitsPattern } from "#base/fits-pattern";
import type { Role, RolesByName } from "#core/model/role-names";

/** The roles of whoever has these names, each once; `*` also gives one to who has none. */
export function matchRoles(roles: RolesByName, names: readonly string[]): readonly Role[] {
  const matching = Object.entries(roles).filter(
    ([pattern]) => pattern === "*" || names.some((name) => fitsPattern(pattern, name)),
  );
  return [...new Set(matching.map(([, role]) => role))];
}
