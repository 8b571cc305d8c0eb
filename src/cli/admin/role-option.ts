import { Option } from "commander";
import type { Role } from "#core/model/security/role-names";
import { ROLES } from "#security/permissions/roles";

/** `--role`, which may be repeated. */
export function roleOption(choices: readonly Role[]): Option {
  const texts = choices.map((role) => `${role} (${ROLES[role].text})`).join("; ");
  const option = new Option("--role <role>", `${texts}; repeatable`).choices([...choices]);
  const checkRole = option.parseArg;
  return option.argParser((text, before: readonly string[] = []) => {
    checkRole?.(text, before);
    return [...before, text];
  });
}

export function rolesText(roles: readonly Role[]): string {
  return `the role${roles.length > 1 ? "s" : ""} ${roles.join(" and ")}`;
}
