/**
 * Finds limit paths and cost units that appear only in the flow-control rules or only in handlers'
 * metadata, and so are probably typos.
 *
 * A rule can also apply through a call's scope or a permit, which metadata does not show. So a rule
 * whose first path component starts no handler's limit may be meant for a scope, and any handler's
 * cost may count against it. A rule that is meant for permits lists their units in
 * `permitUnits`. Under a first name that code declares in `stet.rules`, permits may use every
 * pattern, and the declared units.
 */
import type { HandlerFlow } from "#core/model/flow/flow-metadata";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { CALLS_UNIT, readFlowSettings } from "#core/model/index";
import { suggestKey } from "#platform/config/suggestion";
import {
  LISTED_NAMES_MAX,
  type LimitLevelRules,
  type LimitRuleMatcher,
  listFirstNames,
  printLimitTemplate,
  type StoredOrImpliedRule,
  templateToGlob,
} from "./limit-rules.ts";
import { writtenPatternOf } from "./rule-document.ts";
import type { StoredService } from "./schema-document.ts";
import { handlerFlowOf } from "./service-flow.ts";
import { declaredRulesOf, hasSettings } from "./service-rules.ts";

export interface UnmatchedLimit {
  /** The warning: what has no effect, what was probably meant, and what to do. */
  readonly text: string;
  /** The names of the affected services. The list is empty if the warning concerns only a rule. */
  readonly services: readonly string[];
  /** The affected rules. */
  readonly rules: readonly StoredOrImpliedRule[];
}

/** The handlers of one service that have the same limit and units. */
interface Use {
  readonly service: string;
  /** The handlers' names for display, such as `Jobs/fetch, Jobs/mail`. */
  readonly name: string;
  readonly limit: HandlerFlow["limit"];
  readonly cost: readonly string[];
  readonly used: readonly string[];
  readonly levels: readonly LimitLevelRules[];
}

/** The handlers whose costs may count against a rule. */
interface Reach {
  /**
   * True if some handler's limit path starts with the same literal name as the rule's pattern. A
   * match through `*` or a template field does not count.
   */
  readonly isNamed: boolean;
  readonly uses: readonly Use[];
  readonly units: readonly string[];
}

/** Words that users may write as a unit when they mean calls. */
const WORDS_FOR_CALLS = "r rq req request call invocation start run job hit op time x"
  .split(" ")
  .flatMap((word) => [word, `${word}s`]);
const USUAL_UNIT = "tokens";
const FACTORS: Readonly<Record<string, string>> = { k: "000", m: "000000", b: "000000000" };
/**
 * When suggesting a correction for a misspelled limit, its name is compared with the first path
 * components of at most this many rules.
 */
const COMPARED_ROOTS_MAX = 500;
/** The manual of 0.5.0 told users to mark a rule for permits with this word in its description. */
const FORMER_PERMITS_MARK = /permit/i;
const PERMITS_ADVICE = "If permits use the rule, name their units with --permit-units";

/** @param declaring the services whose `stet.rules` count, including those of running releases */
export function findUnmatchedLimits(
  services: readonly StoredService[],
  rules: LimitRuleMatcher,
  declaring: readonly StoredService[],
): readonly UnmatchedLimit[] {
  const declared = summarizeDeclaredRules(declaring);
  const uses = services.flatMap((service) => usesOf(service, rules));
  const byLevel = Map.groupBy(
    uses.flatMap((use) => use.levels.map((level) => ({ level, use }))),
    ({ level }) => level,
  );
  const byRule = Map.groupBy(
    [...byLevel.keys()].flatMap((level) => level.rules.map((rule) => ({ rule, level }))),
    ({ rule }) => rule,
  );
  // Cache the affected handlers by limit paths: thousands of per-tenant rules may match the same
  // paths, and so affect the same handlers.
  const reaches = new Map<string, Reach>();
  function reachOf(rule: StoredOrImpliedRule): Reach {
    const levels = byRule.get(rule)?.map(({ level }) => level) ?? [];
    const isNamed = rule.parts[0] !== "*" && levels.some(({ path }) => /^[^*/]+(\/|$)/.test(path));
    const key = isNamed ? levels.map(({ path }) => path).join(" ") : "";
    const known = reaches.get(key);
    if (known !== undefined) return known;
    const under = isNamed
      ? levels.flatMap((level) => byLevel.get(level)?.map(({ use }) => use) ?? [])
      : uses.filter((use) => unitsOf(use).length > 0);
    const reach = { isNamed, uses: under, units: [...new Set(under.flatMap(unitsOf))] };
    reaches.set(key, reach);
    return reach;
  }
  // A permit counts against each level of its limit, so the list of `img` also holds for `img/*`.
  const unitsByRoot = new Map(
    rules.all
      .filter(({ parts }) => parts.length === 1)
      .map((it) => [it.parts[0], it.stored?.permitUnits]),
  );
  const ofRules = rules.all.flatMap((rule) => {
    const { disabled = false, description = "" } = rule.stored ?? {};
    if (disabled) return [];
    const permitUnits = rule.stored && (rule.stored.permitUnits ?? unitsByRoot.get(rule.parts[0]));
    const reach = reachOf(rule);
    const limit = rule.stored && declared.limits.get(rule.parts[0] ?? "");
    if (permitUnits !== undefined) {
      return checkPermitUnits(rule, [...permitUnits, ...reach.units, ...(limit?.units ?? [])]);
    }
    if (limit !== undefined) return checkDeclaredUnits(rule, limit, reach);
    const hasFormerMark = FORMER_PERMITS_MARK.test(description);
    const wrongPattern = byRule.has(rule) || hasFormerMark ? undefined : checkPattern(rule);
    if (wrongPattern !== undefined) return wrongPattern;
    const unknown = rule.amounts.filter(({ unit }) => !reach.units.includes(unit));
    const wrong = unknown.filter((each) => !hasFormerMark || seemsMisspelled(each, reach));
    const wrongUnits = reportUnits(rule, wrong, reach);
    if (reach.isNamed) return wrongUnits;
    return checkDeclaredName(rule, declared, unknown.length > 0) ?? wrongUnits;
  });
  const reported = new Set(ofRules.flatMap((found) => found.rules));
  const unused = Map.groupBy(
    rules.all.filter((rule) => !byRule.has(rule)),
    ({ parts }) => parts[0] ?? "",
  );
  const missing = findMissingRules(declared.patterns, rules);
  const lacksDeclaredRule = ({ limit: [root] = [] }: Use) =>
    root !== undefined && missing.some(({ name }) => name.split("/")[0] === templateToGlob(root));
  const ofUses = uses.flatMap((use) => [
    ...(lacksDeclaredRule(use) ? [] : checkLimit(use, unused)),
    ...checkCost(use, reported),
    ...checkUsed(use),
  ]);
  return [...missing, ...ofRules, ...ofUses];
}

type Amount = StoredOrImpliedRule["amounts"][number];

/**
 * Whether there is evidence against a unit that no handler costs: the handlers that name the limit
 * cost others, or it resembles a known one. A description never hides such a unit.
 */
function seemsMisspelled({ unit, text }: Amount, { isNamed, units }: Reach): boolean {
  if (isNamed && units.length > 0) return true;
  const known = [...units, USUAL_UNIT].filter((each) => each !== unit);
  return (adviseOnSpelling(unit, text, units) ?? findSimilar(unit, known)) !== undefined;
}

/** Warns about a unit that neither the rule's permits nor the handlers under it use. */
function checkPermitUnits(
  rule: StoredOrImpliedRule,
  units: readonly string[],
): readonly UnmatchedLimit[] {
  return rule.amounts
    .filter(({ unit }) => !units.includes(unit))
    .map(({ unit, text }) => {
      const meant = findSimilar(unit, units);
      const advice =
        adviseOnSpelling(unit, text, units)?.advice ??
        (meant === undefined ? advisePermitUnit(unit, rule) : `Write ${respell(text, meant)}`);
      const problem = `The ${text} of the rule ${rule.name} limits nothing`;
      const cause = `its permits use no "${unit}"`;
      return { text: `${problem}: ${cause}. ${advice}`, services: [], rules: [rule] };
    });
}

function advisePermitUnit(unit: string, { stored }: StoredOrImpliedRule): string {
  const units = [...(stored?.permitUnits ?? []), unit];
  return `If permits use this unit, set the rule with --permit-units ${units.join(",")}`;
}

type DeclaredPatterns = Map<string, { readonly name: string; readonly services: string[] }>;

/** The summary of all declared rules with the same first path component. */
interface DeclaredLimit {
  readonly services: Set<string>;
  /** The units of the rates and budgets, including that for calls, and those listed in `units`. */
  readonly units: Set<string>;
  /** True if each of the services lists its `units`, so that permits use no others. */
  listsUnits: boolean;
}

interface Declarations {
  readonly patterns: DeclaredPatterns;
  readonly limits: ReadonlyMap<string, DeclaredLimit>;
}

/** Lists the services that set each pattern, and the declared limits by first path component. */
function summarizeDeclaredRules(declaring: readonly StoredService[]): Declarations {
  const patterns: DeclaredPatterns = new Map();
  const limits = new Map<string, DeclaredLimit>();
  for (const service of declaring) {
    const all = declaredRulesOf(service);
    for (const rule of all) {
      const entry = patterns.get(rule.pattern) ?? { name: writtenPatternOf(rule), services: [] };
      if (hasSettings(rule)) entry.services.push(service.name);
      patterns.set(rule.pattern, entry);
    }
    const byRoot = Map.groupBy(all, (rule) => writtenPatternOf(rule).split("/")[0] ?? "");
    for (const [root, rules] of byRoot) {
      const limit = limits.get(root) ?? { services: new Set(), units: new Set(), listsUnits: true };
      limits.set(root, limit);
      limit.services.add(service.name);
      limit.listsUnits &&= rules.some(({ units }) => units !== undefined);
      for (const { flow = {}, units = [] } of rules) {
        const { rates, budgets } = readFlowSettings(flow);
        for (const { unit } of [...rates, ...budgets]) limit.units.add(unit);
        for (const unit of units) limit.units.add(unit);
      }
    }
  }
  return { patterns, limits };
}

/** Warns about a stored rule that counts a unit which the code does not use under that name. */
function checkDeclaredUnits(
  rule: StoredOrImpliedRule,
  { services, units: declared, listsUnits }: DeclaredLimit,
  reach: Reach,
): readonly UnmatchedLimit[] {
  // Code that declares neither an amount nor its units may use any unit in its permits.
  if (rule.amounts.length === 0 || (declared.size === 0 && !listsUnits)) return [];
  const units = [...new Set([...declared, ...reach.units])].filter((unit) => unit !== CALLS_UNIT);
  return rule.amounts
    .filter(({ unit }) => !units.includes(unit))
    .map(({ unit, text }) => {
      const problem =
        `The ${text} of the rule ${rule.name} limits nothing: ` +
        `the code declares no unit "${unit}" for ${rule.parts[0]}`;
      const advice =
        adviseOnSpelling(unit, text, units)?.advice ?? adviseOnDeclared(unit, text, units);
      return {
        text: `${problem}. ${advice}${listsUnits ? "" : `. ${advisePermitUnit(unit, rule)}`}`,
        services: [...services],
        rules: [rule],
      };
    });
}

function adviseOnDeclared(unit: string, text: string, units: readonly string[]): string {
  const meant = findSimilar(unit, units);
  if (meant !== undefined) return `Write ${respell(text, meant)}`;
  const others = units.length > 0 ? `The units are ${listFirstNames(units)}. ` : "";
  return `${others}Declare "${unit}" in the code, or write ${respell(text, "")} to count calls`;
}

/**
 * Warns about a rule whose first name is probably a typo of a declared one. A scope may have a
 * similar name, so the rule must also count an unknown unit, or have a declared pattern with `*`
 * once it is corrected.
 */
function checkDeclaredName(
  rule: StoredOrImpliedRule,
  { patterns, limits }: Declarations,
  hasUnknownUnit: boolean,
): UnmatchedLimit | undefined {
  const [root = "", ...rest] = rule.parts;
  if (rule.stored === undefined || root === "*") return undefined;
  if (!hasUnknownUnit && !rest.includes("*")) return undefined;
  const name = findSimilar(root, limits.keys().take(COMPARED_ROOTS_MAX).toArray());
  if (name === undefined) return undefined;
  const meant = [name, ...rest].join("/");
  if (!hasUnknownUnit && !patterns.has(meant)) return undefined;
  return {
    text:
      `The rule ${rule.name} names the limit ${root}, but the code declares ${name}. ` +
      `Did you mean ${meant}? ${PERMITS_ADVICE}`,
    services: [...(limits.get(name)?.services ?? [])],
    rules: [rule],
  };
}

function findMissingRules(declared: DeclaredPatterns, { all }: LimitRuleMatcher) {
  if (declared.size === 0) return [];
  const present = new Set(all.flatMap(({ stored }) => stored?.pattern ?? []));
  return [...declared]
    .filter(([pattern, { services }]) => services.length > 0 && !present.has(pattern))
    .map(([, { name, services }]) => {
      const text =
        `The code declares the rule ${name}, but the rule is not set, so it limits nothing. ` +
        "To set it, register the deployment with --apply-rules";
      return { name, text, services, rules: [] };
    });
}

function usesOf(service: StoredService, rules: LimitRuleMatcher): readonly Use[] {
  const all = service.handlers.map((handler) => {
    const { limit, cost = [], used = [] } = handlerFlowOf(service, handler) ?? {};
    const units = { cost: cost.map(([unit]) => unit), used: used.map(([unit]) => unit) };
    return { name: `${service.name}/${handler.name}`, flow: { limit, ...units } };
  });
  const alike = Map.groupBy(all, ({ flow }) => JSON.stringify(flow));
  return [...alike.values()].flatMap((handlers) => {
    const name = listFirstNames(handlers.map((each) => each.name));
    return handlers.slice(0, 1).map(({ flow }) => {
      return {
        ...flow,
        service: service.name,
        name,
        levels: rules.levelsOf(flow.limit ?? []),
      };
    });
  });
}

function unitsOf({ cost, used }: Use): readonly string[] {
  return [...cost, ...used];
}

/**
 * Warns about a rule that matches no call because a path component is not a valid scope name or
 * limit key. Only a `stet.limit` template can produce such a value.
 */
function checkPattern(rule: StoredOrImpliedRule): UnmatchedLimit | undefined {
  const text = rule.parts.find((part) => part !== "*" && findScopeNameProblem(part));
  if (text === undefined) return undefined;
  return {
    text:
      `The rule ${rule.name} applies to no call: "${text}" can only be the value of a template, ` +
      `and no stet.limit has one in that place. ${PERMITS_ADVICE}`,
    services: [],
    rules: [rule],
  };
}

function reportUnits(
  rule: StoredOrImpliedRule,
  amounts: readonly Amount[],
  { isNamed, uses, units }: Reach,
): readonly UnmatchedLimit[] {
  return amounts.map(({ unit, text }) => {
    const { meant = "", advice } = adviseOn(unit, text, units);
    const concerned = isNamed ? uses : uses.filter((use) => unitsOf(use).includes(meant));
    const who = isNamed ? ` under it (${listFirstNames(uses.map(({ name }) => name))})` : "";
    const owner = rule.stored ? `the rule ${rule.name}` : `stet.rate of ${rule.name}`;
    const problem = `The ${text} of ${owner} limits nothing: no handler${who} costs "${unit}"`;
    return {
      text: `${problem}. ${advice}${rule.stored ? `. ${advisePermitUnit(unit, rule)}` : ""}`,
      services: concerned.map(({ service }) => service),
      rules: [rule],
    };
  });
}

/** Turns a text like `rate 5token/1m` into `5tokens/1m`, with `written` after the count. */
function respell(text: string, written: string): string {
  return text.replace(/^\w+ (\d+)[^/]*/, `$1${written}`);
}

/** Corrects a unit that means calls or begins with a factor, such as `rate 30ktokens/1m`. */
function adviseOnSpelling(
  unit: string,
  text: string,
  known: readonly string[],
): { readonly meant?: string; readonly advice: string } | undefined {
  if (WORDS_FOR_CALLS.includes(unit))
    return { advice: `To count calls, write ${respell(text, "")}` };
  const [zeros, rest] = [FACTORS[unit.charAt(0)], unit.slice(1)];
  if (zeros === undefined) return undefined;
  if (WORDS_FOR_CALLS.includes(rest)) {
    return { advice: `To count calls, write ${respell(text, zeros)}` };
  }
  if (!known.includes(rest) && !/^tokens?$/.test(rest)) return undefined;
  const advice = `Write the count with all its digits: ${respell(text, zeros + rest)}`;
  return { meant: rest, advice };
}

/** Suggests a correction for a rule whose unit no handler costs. */
function adviseOn(unit: string, text: string, costed: readonly string[]) {
  const spelled = adviseOnSpelling(unit, text, costed);
  if (spelled !== undefined) return spelled;
  const meant = findSimilar(unit, costed);
  if (meant !== undefined) {
    const right = respell(text, meant);
    return {
      meant,
      advice: `The cost is in "${meant}": write ${right}, or "${unit}" in stet.cost`,
    };
  }
  const others = costed.length > 0 ? `Costs are in ${listFirstNames(costed)}. ` : "";
  const calls = respell(text, "");
  return { advice: `${others}Add stet.cost = "${unit}=1", or write ${calls} to count calls` };
}

/**
 * Finds the known name that `name` is probably a typo of. Names of up to three characters must
 * match by prefix or apart from case, since they are all within two typos of each other.
 */
function findSimilar(name: string, known: readonly string[]): string | undefined {
  const isShort = (each: string) => Math.min(each.length, name.length) <= 3;
  const begins = (each: string) => each.startsWith(name) || name.startsWith(each);
  return suggestKey(
    name,
    known.filter(
      (each) => !isShort(each) || begins(each) || each.toLowerCase() === name.toLowerCase(),
    ),
  );
}

/**
 * Warns about a limit that no rule matches.
 *
 * @param unused the rules that match no handler's limit, by their first component
 */
function checkLimit(
  { limit, levels, name, service }: Use,
  unused: ReadonlyMap<string, readonly StoredOrImpliedRule[]>,
): readonly UnmatchedLimit[] {
  if (limit === undefined || levels.length > 0) return [];
  const globs = limit.map((part) =>
    templateToGlob(part).includes("*") ? "*" : templateToGlob(part),
  );
  const [own = ""] = globs;
  const root = unused.has(own)
    ? own
    : findSimilar(own, unused.keys().take(COMPARED_ROOTS_MAX).toArray());
  const rules = unused.get(root ?? own) ?? [];
  const hint = rules.length > 0 ? ` It does not match ${listRules(rules)}.` : "";
  const text =
    `No rule names the limit ${printLimitTemplate(limit)} ` +
    `of ${name}, so it limits nothing.${hint} ` +
    `Correct the name, or set a rule: stet rules set '${globs.join("/")}' --concurrency 10`;
  return [{ text, services: [service], rules }];
}

function listRules(rules: readonly StoredOrImpliedRule[]): string {
  const names = rules.slice(0, LISTED_NAMES_MAX).map(({ name }) => name);
  return listFirstNames(names, rules.length);
}

function rulesCounting({ levels }: Use, unit: string | undefined): readonly StoredOrImpliedRule[] {
  return levels.flatMap(({ counting }) => counting.get(unit ?? "") ?? []);
}

/**
 * Warns if a handler's `stet.cost` uses a unit that none of its rules counts, probably a
 * misspelling. The rule may look fine, since other handlers use its unit, while this handler
 * escapes it.
 */
function checkCost(
  use: Use,
  reported: ReadonlySet<StoredOrImpliedRule>,
): readonly UnmatchedLimit[] {
  const counted = use.levels.flatMap(({ counting }) => [...counting.keys()]);
  const lacking = counted.filter((unit) => !use.cost.includes(unit));
  const isOfPermits = (unit: string) =>
    rulesCounting(use, unit).every(({ stored }) => stored?.permitUnits?.includes(unit));
  return use.cost.flatMap((unit) => {
    // Fallback for the suggestion if no unit is spelled similarly: when the handler uses none of
    // the units that its rules count, suggest the first of those.
    const any = counted.some((each) => unitsOf(use).includes(each))
      ? undefined
      : lacking.find((each) => !isOfPermits(each));
    const meant = counted.includes(unit) ? undefined : (findSimilar(unit, lacking) ?? any);
    const rules = rulesCounting(use, meant).filter((rule) => !reported.has(rule));
    if (rules.length === 0) return [];
    const text =
      `No rule counts the cost in "${unit}" of ${use.name}. The rule ${rules[0]?.name} ` +
      `counts "${meant}": write that in stet.cost`;
    return { text, services: [use.service], rules };
  });
}

function checkUsed(use: Use): readonly UnmatchedLimit[] {
  const { cost, used, name, service } = use;
  const unsettled = cost.filter((unit) => !used.includes(unit));
  return used
    .filter((unit) => !cost.includes(unit))
    .map((unit) => {
      const meant = findSimilar(unit, unsettled);
      const advice =
        meant === undefined
          ? "Calls reserve none, so parallel ones can overspend. " +
            `Add an estimate to stet.cost, or "${unit}=0" to accept that`
          : `The cost in "${meant}" is never corrected. Write the same unit in both`;
      return {
        text: `stet.used of ${name} is in "${unit}", which its stet.cost lacks. ${advice}`,
        services: [service],
        rules: rulesCounting(use, meant ?? unit),
      };
    });
}
