/** Makes the rules of a set equal to those that a file declares. */
import { isDeepStrictEqual } from "node:util";
import type { DeclaredSetChange } from "#core/api-types/schedules";
import { ServerError } from "#core/errors/index";
import { FLOW_FIELDS } from "#core/model/index";
import {
  deleteRules,
  type FlowRule,
  putRules,
  type RuleDocument,
  type RuleWrite,
  writtenPatternOf,
} from "./rule-document.ts";

export interface RuleSet {
  readonly name: string;
  /** Each rule is complete: a field that it omits is removed from the stored rule. */
  readonly rules: readonly Omit<RuleWrite, "precondition" | "set">[];
  /** Allows the set to take over rules from other sets, and to be empty. */
  readonly isReplacing: boolean;
}

const NO_FLOW = Object.fromEntries(FLOW_FIELDS.map((field) => [field, null]));

/**
 * Atomically writes the declared rules and deletes all other rules of the set. A declared rule that
 * belongs to no set joins this set.
 *
 * @throws ServerError any error of `putRules`
 */
export function applyRuleSet(
  document: RuleDocument,
  set: RuleSet,
  nowMs: number,
): { readonly document: RuleDocument; readonly changes: readonly DeclaredSetChange[] } {
  const before = new Map(document.rules.map((rule) => [rule.pattern, rule]));
  const declared = new Set<string>();
  for (const rule of set.rules) {
    const [{ pattern }, name] = [rule, writtenPatternOf(rule)];
    if (declared.has(pattern)) refuse(`The rule '${name}' is declared twice`);
    declared.add(pattern);
    const owner = before.get(pattern)?.set ?? set.name;
    if (owner !== set.name && !set.isReplacing) {
      refuse(`The rule '${name}' belongs to the set '${owner}'. Use replace to take it over`);
    }
  }
  const gone = document.rules.filter(
    (rule) => rule.set === set.name && !declared.has(rule.pattern),
  );
  if (declared.size === 0 && gone.length > 0 && !set.isReplacing) {
    refuse(`No rule is declared. Use replace to delete all rules of the set '${set.name}'`);
  }
  const deletions = gone.map(({ pattern }) => ({ pattern, expectedVersion: undefined }));
  const writes = set.rules.map((rule): RuleWrite => {
    const flow = { ...NO_FLOW, ...rule.flow };
    return { ...rule, flow, set: set.name, precondition: { kind: "none" } };
  });
  const after = putRules(deleteRules(document, deletions).document, writes, nowMs);
  const changes = [
    ...after.rules.map((rule) => compare(before.get(rule.pattern), rule)),
    ...gone.map((rule) => ({ name: writtenPatternOf(rule), change: "deleted" }) as const),
  ];
  return { document: after.document, changes };
}

function compare(before: FlowRule | undefined, after: FlowRule): DeclaredSetChange {
  const name = writtenPatternOf(after);
  if (before === undefined) return { name, change: "created" };
  const [old, now] = [
    { ...before, ...before.flow },
    { ...after, ...after.flow },
  ];
  const fields = (
    ["concurrency", ...FLOW_FIELDS, "description", "disabled", "set"] as const
  ).filter((field) => !isDeepStrictEqual(old[field], now[field]));
  return fields.length === 0 ? { name, change: "unchanged" } : { name, change: "changed", fields };
}

function refuse(text: string): never {
  throw new ServerError("INVALID_ARGUMENT", text);
}
