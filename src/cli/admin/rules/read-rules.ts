import { FLOW_FIELDS, type FlowSettings } from "#core/model/flow/flow-settings";
import { toStoredRulePattern } from "#core/model/flow/rule-pattern";
import { OperatorError } from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";
import { sqlLiteral } from "../sql-text.ts";

/** The fields of a rule that users set. */
export interface RuleDefinition extends FlowSettings {
  readonly pattern: string;
  /** Concurrency is unlimited if this is undefined. */
  readonly concurrency?: number | undefined;
  readonly permit_units?: readonly string[] | undefined;
  readonly description?: string | undefined;
  readonly disabled: boolean;
}

export interface RuleRow extends RuleDefinition {
  readonly set?: string;
  readonly version: number;
  readonly last_modified: string;
}

const COLUMNS = "pattern, concurrency, description, disabled, version, last_modified";

/**
 * Returns all rules, or only the rule with this pattern. Patterns are returned as the user wrote
 * them, not in their hashed form.
 * @returns also whether the server is of an earlier version, which supports only concurrency limits
 */
export async function readRules(
  client: AdminClient,
  pattern?: string,
): Promise<{ readonly rules: readonly RuleRow[]; readonly isOldServer: boolean }> {
  const which =
    pattern === undefined
      ? "ORDER BY pattern"
      : `WHERE pattern = ${sqlLiteral(toStoredRulePattern(pattern))}`;
  try {
    // Select `*` instead of naming the columns, since servers of earlier versions lack the column
    // `written`.
    const sql = `SELECT * FROM sys_rule_limits ${which}`;
    const rows = await client.rows<RuleRow & { readonly written?: string }>(sql);
    const rules = rows.map(({ written, ...rule }) => ({
      ...rule,
      pattern: written ?? rule.pattern,
    }));
    return { rules, isOldServer: false };
  } catch (error) {
    if (!(error instanceof OperatorError && /sys_rule_limits' not found/.test(error.message)))
      throw error;
    const rules = await client.rows<RuleRow>(`SELECT ${COLUMNS} FROM sys_rules ${which}`);
    return { rules, isOldServer: true };
  }
}

/** Returns a rule's rates, budgets and queue settings, without its concurrency limit. */
export function flowSettingsOf(rule: FlowSettings): FlowSettings {
  const fields = FLOW_FIELDS.filter((field) => rule[field] !== undefined);
  return Object.fromEntries(fields.map((field) => [field, rule[field]]));
}
