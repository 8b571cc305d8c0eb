import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { type RuleDocument, SchemaSnapshot, type StoredDeployment } from "#runtime/schema/index";

/** A book without rules. */
export const EMPTY_RULES: RuleDocument = { version: 0, rules: [], pausedQueues: [] };

/** A registry with the given deployments. */
export function snapshotOf(deployments: readonly StoredDeployment[]): SchemaSnapshot {
  return new SchemaSnapshot({ deployments, removed: [] }, 1, STANDARD_SCHEMA_DEFAULTS);
}
