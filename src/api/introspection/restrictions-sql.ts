import type { AccessPatterns } from "#core/model/security/role-names";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { matchesPatternSql } from "./pattern-sql.ts";

/** The columns of the index to which a token's restrictions apply. */
const COLUMNS = {
  services: "target_service_name",
  scopes: "scope",
  keys: "target_service_key",
} as const satisfies Readonly<Record<keyof AccessPatterns, string>>;

/**
 * Returns an SQL condition for the index rows that a token may see, or undefined if it may see all
 * rows.
 */
export function restrictionsSql(limits: TokenRestrictions | undefined): string | undefined {
  const kinds = Object.entries(COLUMNS) as [keyof AccessPatterns, string][];
  const conditions = kinds.flatMap(([kind, column]) => {
    const patterns = limits?.[kind];
    if (patterns === undefined) return [];
    const fits = patterns.map((pattern) =>
      matchesPatternSql(`coalesce(${column}, '')`, pattern.split("*")),
    );
    return [`(${fits.join(" OR ") || "false"})`];
  });
  const choices = limits?.anyOf?.map((each) => `(${restrictionsSql(each) ?? "true"})`);
  if (choices !== undefined) conditions.push(`(${choices.join(" OR ") || "false"})`);
  return conditions.length === 0 ? undefined : conditions.join(" AND ");
}
