import type { RolesByName } from "#core/model/security/role-names";
import { ROLE_NAMES } from "#core/model/security/role-names";
import { settingCodec } from "./leaf.ts";
import { ValueError } from "./value-error.ts";

/** A table that maps names to roles. Unlike header names, these names are case-sensitive. */
export function rolesByNameSetting(): ReturnType<typeof settingCodec<RolesByName>> {
  const accepted = `a table of names and roles (${ROLE_NAMES.join(", ")})`;
  return settingCodec(accepted, (value) => {
    const isTable = typeof value === "object" && value !== null && !Array.isArray(value);
    const roles = Object.entries(isTable ? value : {});
    if (isTable && roles.every(([, role]) => ROLE_NAMES.includes(role))) {
      return Object.fromEntries(roles);
    }
    throw new ValueError(accepted, value);
  });
}
