import {
  PATTERN_PLACEHOLDER,
  RESTRICTION_KINDS,
  type RestrictedRoleRule,
  ROLE_NAMES,
  type Role,
  type RoleRules,
} from "#core/model/security/role-names";
import { choice, type SettingCodec, settingCodec } from "./leaf.ts";
import { ValueError } from "./value-error.ts";

const KINDS: readonly string[] = Object.values(RESTRICTION_KINDS);
const PATTERNS_MAX = 100;

/** The codec for a table that maps names to access roles, each with optional restrictions. */
export function roleRulesSetting(): SettingCodec<RoleRules> {
  const accepted = `a table of names and roles (${ROLE_NAMES.join(", ")}), which may have limits`;
  return settingCodec(accepted, (value) => {
    if (!isTable(value)) throw new ValueError(accepted, value);
    return Object.fromEntries(
      Object.entries(value).map(([name, rule]) => [name, readRule(name, rule)]),
    );
  });
}

function readRule(name: string, rule: unknown): Role | RestrictedRoleRule {
  const { role: written, ...limits } = isTable(rule) ? rule : { role: rule };
  const role = choice(ROLE_NAMES).parse(written);
  const lists = Object.entries(limits).map(([kind, patterns]) => {
    if (!KINDS.includes(kind)) throw new ValueError(`role, ${KINDS.join(", ")}`, kind);
    return [kind, readPatterns(name, patterns)] as const;
  });
  return lists.length === 0 ? role : { role, ...Object.fromEntries(lists) };
}

function readPatterns(name: string, patterns: unknown): readonly string[] {
  const isList = Array.isArray(patterns) && patterns.every((each) => typeof each === "string");
  if (!isList || patterns.length === 0 || patterns.length > PATTERNS_MAX) {
    throw new ValueError(`a list of 1 to ${PATTERNS_MAX} patterns, such as ["Shop*"]`, patterns);
  }
  const starCount = name.split("*").length - 1;
  for (const [placeholder, number] of patterns.join(" ").matchAll(PATTERN_PLACEHOLDER)) {
    if (Number(number) >= 1 && Number(number) <= starCount) continue;
    throw new ValueError(`the number of a * in "${name}", counted from 1`, placeholder);
  }
  return patterns;
}

function isTable(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
