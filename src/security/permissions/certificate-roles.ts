/** A certificate carries each role as an organizational unit (OU) of its subject. */
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";

const PREFIX = "stet-role:";

export function organizationalUnitOf(role: Role): string {
  return PREFIX + role;
}

/**
 * Returns the roles in a certificate's organizational units, or undefined if they name no role. A
 * role that this version does not support is ignored.
 */
export function rolesInCertificate(
  units: string | readonly string[] = [],
): readonly Role[] | undefined {
  const named = [units].flat().filter((unit) => unit.startsWith(PREFIX));
  if (named.length === 0) return undefined;
  return ROLE_NAMES.filter((role) => named.includes(organizationalUnitOf(role)));
}
