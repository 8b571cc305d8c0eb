/** Makes stored rules equal to those that a file or the code declares. */
import { isDeepStrictEqual } from "node:util";
import type { RuleChange } from "#core/api-types/registry";
import type { DeclaredSetChange } from "#core/api-types/schedules";
import { ServerError } from "#core/errors/index";
import { RULES_METADATA } from "#core/model/flow/declared-rules";
import { FLOW_FIELDS } from "#core/model/index";
import {
  deleteRules,
  type FlowRule,
  putRules,
  type RuleDocument,
  type RuleWrite,
  writtenPatternOf,
} from "./rule-document.ts";

/** A complete rule: a field that it omits is removed from the stored rule. */
export type RuleDeclaration = Omit<RuleWrite, "precondition" | "set">;

/** The rules that come with a registration. */
export interface DeploymentRules {
  readonly ofCode: readonly RuleDeclaration[];
  /** These rules win over those of the code. */
  readonly ofFile: readonly RuleDeclaration[];
  /** If set, only missing rules are created, and the others are kept for this reason. */
  readonly keepReason: string | undefined;
}

export interface RuleSet {
  readonly name: string;
  readonly rules: readonly RuleDeclaration[];
  /**
   * The rules that services declare. If given, those for other patterns than the set's replace the
   * set `stet.rules` in the same write.
   */
  readonly ofCode?: readonly RuleDeclaration[] | undefined;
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
  const declared = distinctPatternsOf(set.rules);
  for (const rule of set.rules) {
    const [{ pattern }, name] = [rule, writtenPatternOf(rule)];
    const owner = before.get(pattern)?.set ?? set.name;
    if (owner !== set.name && !set.isReplacing) {
      refuse(`The rule '${name}' belongs to the set '${owner}'. Use replace to take it over`);
    }
  }
  const isFree = (rule: RuleDeclaration) =>
    !onlyBacksOff(rule) ||
    !before.has(rule.pattern) ||
    before.get(rule.pattern)?.set === RULES_METADATA;
  const ofCode = set.ofCode?.filter((rule) => !declared.has(rule.pattern) && isFree(rule)) ?? [];
  const names = set.ofCode === undefined ? [set.name] : [set.name, RULES_METADATA];
  const wanted = new Set([...declared, ...ofCode.map(({ pattern }) => pattern)]);
  const gone = document.rules.filter(
    (rule) => rule.set !== undefined && names.includes(rule.set) && !wanted.has(rule.pattern),
  );
  if (declared.size === 0 && gone.length > 0 && !set.isReplacing) {
    refuse(`No rule is declared. Use replace to delete all rules of the set '${set.name}'`);
  }
  const deletions = gone.map(({ pattern }) => ({ pattern, expectedVersion: undefined }));
  const writes = [
    ...set.rules.map((rule) => writeOf(rule, set.name)),
    ...ofCode.map((rule) => writeOf(rule, RULES_METADATA)),
  ];
  const after = putRules(deleteRules(document, deletions).document, writes, nowMs);
  const changes = [
    ...after.rules.map((rule) => compare(before.get(rule.pattern), rule)),
    ...gone.map((rule) => ({ name: writtenPatternOf(rule), change: "deleted" }) as const),
  ];
  return { document: after.document, changes };
}

/**
 * Atomically writes the rules that come with a registration. It deletes none, and moves none to
 * another set. A file wins over code, so the code does not change a rule that belongs to a set.
 *
 * @throws ServerError any error of `putRules`
 */
export function applyDeploymentRules(
  document: RuleDocument,
  { ofCode, ofFile, keepReason }: DeploymentRules,
  nowMs: number,
): { readonly document: RuleDocument; readonly changes: readonly RuleChange[] } {
  const before = new Map(document.rules.map((rule) => [rule.pattern, rule]));
  const inFile = distinctPatternsOf(ofFile);
  const writes = [...ofCode.filter(({ pattern }) => !inFile.has(pattern)), ...ofFile].map(
    (rule) => {
      const description = rule.description ?? before.get(rule.pattern)?.description;
      const permitUnits = rule.permitUnits ?? before.get(rule.pattern)?.permitUnits;
      return writeOf({ ...rule, description, permitUnits }, undefined);
    },
  );
  const changes = putRules(document, writes, nowMs).rules.map((rule): RuleChange => {
    const change = compare(before.get(rule.pattern), rule);
    const { set = RULES_METADATA, pattern } = rule;
    const isOwned = set !== RULES_METADATA && !inFile.has(pattern);
    const unset = !inFile.has(pattern) && onlyBacksOff(rule) ? "the code sets no limit" : undefined;
    const reason = isOwned ? `it belongs to the set ${set}` : (keepReason ?? unset);
    return change.change === "changed" && reason ? { ...change, change: "kept", reason } : change;
  });
  const allowed = writes.filter((_, at) => changes[at]?.change !== "kept");
  return { document: putRules(document, allowed, nowMs).document, changes };
}

/** The library adds a back-off to each limit. That alone must not replace an operator's limits. */
function onlyBacksOff({ concurrency, flow = {} }: RuleDeclaration | FlowRule): boolean {
  const fields = Object.entries(flow).filter(([, value]) => (value ?? undefined) !== undefined);
  return concurrency === undefined && fields.map(([field]) => field).join() === "back_off_on";
}

function distinctPatternsOf(rules: readonly RuleDeclaration[]): ReadonlySet<string> {
  const patterns = new Set<string>();
  for (const rule of rules) {
    if (patterns.has(rule.pattern))
      refuse(`The rule '${writtenPatternOf(rule)}' is declared twice`);
    patterns.add(rule.pattern);
  }
  return patterns;
}

function writeOf(rule: RuleDeclaration, set: string | undefined): RuleWrite {
  const { pattern, written, concurrency, description, disabled, permitUnits = null } = rule;
  const fields = { pattern, written, concurrency, description, disabled, permitUnits };
  return { ...fields, flow: { ...NO_FLOW, ...rule.flow }, set, precondition: { kind: "none" } };
}

function compare(before: FlowRule | undefined, after: FlowRule): DeclaredSetChange {
  const name = writtenPatternOf(after);
  if (before === undefined) return { name, change: "created" };
  const [old, now] = [
    { ...before, ...before.flow, permit_units: before.permitUnits },
    { ...after, ...after.flow, permit_units: after.permitUnits },
  ];
  const fields = (
    ["concurrency", ...FLOW_FIELDS, "permit_units", "description", "disabled", "set"] as const
  ).filter((field) => !isDeepStrictEqual(old[field], now[field]));
  if (fields.length === 0) return { name, change: "unchanged" };
  const removed = fields.filter((field) => now[field] === undefined);
  return { name, change: "changed", fields, ...(removed.length > 0 && { removed }) };
}

function refuse(text: string): never {
  throw new ServerError("INVALID_ARGUMENT", text);
}
