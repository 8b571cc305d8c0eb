/**
 * Finds the flow-control rules that may apply to a handler, judging only by its `stet.limit`
 * template and not by actual calls.
 */
import { matchesWildcard } from "#base/fits-pattern";
import type { CallTemplate } from "#core/model/flow/call-template";
import { printBudget, printRate } from "#core/model/flow/rate-text";
import { CALLS_UNIT, type FlowLimits, readFlowSettings } from "#core/model/index";
import type { FlowRule } from "./rule-document.ts";
import type { StoredService } from "./schema-document.ts";
import { impliedRules } from "./service-flow.ts";

/** A stored rule, or a rule that `stet.concurrency` and `stet.rate` imply. */
export interface StoredOrImpliedRule {
  /** The rule's path pattern as it is stored, in which a component may be replaced by its hash. */
  readonly pattern: string;
  /** The pattern as its author wrote it. */
  readonly name: string;
  /** The components of `name`, split at slashes. */
  readonly parts: readonly string[];
  /** The stored rule, or undefined if the rule is implied by metadata. */
  readonly stored: FlowRule | undefined;
  /**
   * The rule's rates and budgets in units other than calls, each with a text like `rate
   * 5tokens/1m`.
   */
  readonly amounts: readonly { readonly unit: string; readonly text: string }[];
}

/**
 * The rules that may apply to one level of a limit, that is, to one prefix of its path. Handlers
 * with the same level share this object.
 */
export interface LimitLevelRules {
  /** The limit path with `*` for each template field, such as `openai/*`. */
  readonly path: string;
  /** All rules that may match, including disabled rules. */
  readonly rules: readonly StoredOrImpliedRule[];
  /**
   * The enabled rules that have a rate or budget in a unit other than calls, grouped by that unit.
   */
  readonly counting: ReadonlyMap<string, readonly StoredOrImpliedRule[]>;
}

const HASH = /^[\da-f]{32}$/;

/**
 * Matches limit templates against all stored and implied rules. It caches the result for each
 * level, since there may be thousands of rules.
 */
export class LimitRuleMatcher {
  readonly all: readonly StoredOrImpliedRule[];
  readonly byRoot: ReadonlyMap<string, readonly StoredOrImpliedRule[]>;
  readonly #levels = new Map<string, LimitLevelRules>();

  constructor(services: readonly StoredService[], rules: readonly FlowRule[]) {
    const taken = new Set(rules.map(({ pattern }) => pattern));
    const implied = impliedRules(services).filter(({ pattern }) => !taken.has(pattern));
    this.all = [
      ...rules.map((stored) => {
        const { pattern, written = pattern, flow = {} } = stored;
        const amounts = amountsOf(readFlowSettings(flow));
        return { pattern, name: written, parts: written.split("/"), stored, amounts };
      }),
      ...implied.map(({ pattern, flow }) => {
        const parts = pattern.split("/");
        return { pattern, name: pattern, parts, stored: undefined, amounts: amountsOf(flow) };
      }),
    ];
    this.byRoot = Map.groupBy(this.all, ({ parts }) => parts[0] ?? "");
  }

  /** Returns the levels of a limit to which at least one rule may apply. */
  levelsOf(limit: readonly CallTemplate[]): readonly LimitLevelRules[] {
    const globs = limit.map(templateToGlob);
    const levels = globs.map((_, at) => this.#levelOf(globs.slice(0, at + 1)));
    return levels.filter(({ rules }) => rules.length > 0);
  }

  #levelOf(globs: readonly string[]): LimitLevelRules {
    const path = globs.join("/");
    const known = this.#levels.get(path);
    if (known !== undefined) return known;
    const [root = ""] = globs;
    const near = root.includes("*")
      ? this.all
      : (this.byRoot.get(root) ?? []).concat(this.byRoot.get("*") ?? []);
    const rules = near.filter(({ parts }) => mayMatch(parts, globs));
    const counting = new Map<string, StoredOrImpliedRule[]>();
    for (const rule of rules.filter(({ stored }) => stored?.disabled !== true)) {
      for (const { unit } of rule.amounts) {
        if (!counting.get(unit)?.push(rule)) counting.set(unit, [rule]);
      }
    }
    const level = { path, rules, counting };
    this.#levels.set(path, level);
    return level;
  }
}

function amountsOf(flow: FlowLimits | undefined): StoredOrImpliedRule["amounts"] {
  const { rates = [], budgets = [] } = flow ?? {};
  return [
    ...rates.map((rate) => ({ unit: rate.unit, text: `rate ${printRate(rate)}` })),
    ...budgets.map((budget) => ({ unit: budget.unit, text: `budget ${printBudget(budget)}` })),
  ].filter(({ unit }) => unit !== CALLS_UNIT);
}

/** Converts one path component of a limit template to a glob, with `*` for each template field. */
export function templateToGlob(template: CallTemplate): string {
  return template.map((part) => (typeof part === "string" ? part : "*")).join("");
}

function mayMatch(parts: readonly string[], globs: readonly string[]): boolean {
  if (parts.length !== globs.length) return false;
  return parts.every((part, at) => {
    const glob = globs[at] ?? "";
    if (part === "*" || glob === "*" || glob === part) return true;
    return glob.includes("*") && (matchesWildcard(glob, part) || HASH.test(part));
  });
}

export function printTemplate(template: CallTemplate): string {
  return template.map((part) => (typeof part === "string" ? part : `{${part.text}}`)).join("");
}

export function printLimitTemplate(limit: readonly CallTemplate[]): string {
  return limit.map(printTemplate).join("/");
}

export const LISTED_NAMES_MAX = 3;

/**
 * Lists the first few names, as in `a, b, c and 7 more`.
 *
 * @param count the total number of names, if `names` has only the first few
 */
export function listFirstNames(names: readonly string[], count = names.length): string {
  const more = count > LISTED_NAMES_MAX ? ` and ${count - LISTED_NAMES_MAX} more` : "";
  return `${names.slice(0, LISTED_NAMES_MAX).join(", ")}${more}`;
}
