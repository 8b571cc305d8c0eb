/** Limits that code declares, and the rules that they stand for. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { listOf, printDuration, refuseUndefinedLimits, refuseUnknown } from "./checks.ts";
import { PROVIDER_BUSY } from "./provider-errors.ts";

/** A number of calls in a period, such as `60/1m`. */
export type CallRate = `${number}/${number}${"ms" | "s" | "m" | "h" | "d"}`;

/** Amounts by their units, and the period that they cover. The unit `calls` counts starts. */
interface PerPeriod<Period> {
  readonly per: Period;
  readonly [unit: string]: number | Period;
}

type OneOrMore<T> = T | readonly T[];
type CalendarPeriod = "hour" | "day" | "month";

/** The settings of one level of a limit. */
export interface Rule {
  /** How many calls or steps run at a time. */
  readonly concurrency?: number;
  /** With `until-end`, a call keeps its slot while it is suspended. */
  readonly hold?: "running" | "until-end";
  /** How much may start in any period: `"60/1m"`, or `{ tokens: 200_000, per: { minutes: 1 } }`. */
  readonly rate?: OneOrMore<CallRate | PerPeriod<Duration>>;
  /** How much of a rate may go at once, by unit. The default is a tenth. */
  readonly burst?: Readonly<Record<string, number>>;
  /** How much may be used in a calendar period: `{ tokens: 20_000, per: "month" }`. */
  readonly budget?: OneOrMore<PerPeriod<CalendarPeriod>>;
  /** The time zone of budgets, such as `Europe/Berlin`. The default is UTC. */
  readonly timeZone?: string;
  /** By default, calls wait for the next period when a budget is spent. */
  readonly whenSpent?: "wait" | "refuse";
  /** How many calls may wait. Stet refuses further ones, or the oldest with `drop`. */
  readonly maxWaiting?: number;
  readonly drop?: "newest" | "oldest";
  /** Stet refuses a call that has waited for this long. */
  readonly maxWait?: Duration;
}

/** The settings for each tenant or key. */
interface EachRule extends Rule {
  /** Each has an API key of its own, so a busy provider holds back only the one that it refused. */
  readonly ownApiKey?: boolean;
}

export interface LimitOptions extends Rule {
  /** The rule for each tenant. Tenants that wait take fair turns, also if this rule is empty. */
  readonly each?: EachRule;
  /** The rule for each key that you name, such as a user. With `each`, keys belong to a tenant. */
  readonly eachKey?: EachRule;
  /** Units that only the rules of operators use, such as those in `rules.toml`. */
  readonly units?: readonly string[];
}

type Member<Value, Name> = Value extends unknown ? Value[Name & keyof Value] : never;
type Items<Value> = Value extends readonly (infer Item)[] ? Item : Value;
type NamesOf<Value> = Value extends object ? keyof Value & string : never;
type RulesOf<Options> = Options | Member<Options, "each" | "eachKey">;

type UnitsOf<Options> = Exclude<
  | NamesOf<Items<Member<RulesOf<Options>, "rate" | "budget">>>
  | (Items<Member<Options, "units">> & string),
  "per" | "calls"
>;

type KeysOf<Options> = [
  ...("each" extends keyof Options ? [tenant: string] : []),
  ...("eachKey" extends keyof Options ? [key: string] : []),
];

/** Forbids misspelled options and units, which the compiler allows in a type that it infers. */
type Exact<Given, Known, Unit> = {
  readonly [Name in keyof Given]: Name extends "each" | "eachKey"
    ? Name extends Known
      ? Exact<Given[Name], keyof EachRule, Unit>
      : never
    : Name extends "burst"
      ? Exact<Given[Name], Unit | "calls", never>
      : Name extends Known
        ? unknown
        : { "no such option or unit": Name };
};

export interface Limit<
  Unit extends string = string,
  Keys extends string[] = string[],
  NeedsKey = boolean,
> {
  readonly name: string;
  readonly units: readonly Unit[];
  readonly hasTenants: boolean;
  readonly needsKey: NeedsKey;
  /** Selects the counters of a tenant or key. Without it, a limit counts the handler's tenant. */
  of<const Given extends Keys>(...keys: Given): LimitLevel<Unit, Given[number]>;
}

/** The counters of one tenant or key of a limit. */
export interface LimitLevel<Unit extends string = string, Key = string> {
  readonly name: string;
  readonly units: readonly Unit[];
  readonly keys: readonly Key[];
  /** True if the last key is that of `eachKey`, and no tenant. */
  readonly endsInKey?: boolean;
}

/** A limit that needs no key, or one whose keys have the type `Key`. */
export type SelectedLimit<Unit extends string = string, Key = string> =
  Omit<Limit<Unit, [], false>, "of"> | LimitLevel<Unit, Key>;

const BUDGET_PERIODS = { hour: "1h", day: "1d", month: "1mo" } as const;

interface Declaration {
  readonly rules: readonly object[];
  readonly hasSettings: boolean;
  /** The units of all declarations of the name, by which Stet notices a rule in another unit. */
  units: readonly string[];
  /** Whether a service has these rules in its metadata. */
  isPublished: boolean;
  /** In development, the next declaration may come from a hot reload of the same module. */
  isReplaceable?: boolean;
}

/** The limits of this process, by name. */
const declared = new Map<string, Declaration>();

const RULE_OPTIONS =
  "concurrency, hold, rate, burst, budget, timeZone, whenSpent, maxWaiting, drop, maxWait";

/**
 * Declares a limit for the whole cluster. Services that are defined afterwards carry its rules to
 * Stet. A limit without settings follows the rules that operators set.
 */
export function limit<const Options extends LimitOptions = Record<never, never>>(
  name: string,
  options?: Options & NoInfer<Exact<Options, keyof LimitOptions, UnitsOf<Options>>>,
): Limit<UnitsOf<Options>, KeysOf<Options>, "eachKey" extends keyof Options ? true : false>;
export function limit(name: string, given: object = {}): Limit {
  const problem = findScopeNameProblem(name);
  if (problem !== undefined) throw new TypeError(`"${name}" cannot name a limit: ${problem}`);
  const { each, eachKey, units: named = [], ...whole }: LimitOptions = given;
  const parts = [each, eachKey].filter((rule) => rule !== undefined);
  refuseUnknown(given, `The limit ${name}`, `${RULE_OPTIONS}, each, eachKey, units`);
  for (const part of parts) refuseUnknown(part, `The limit ${name}`, `${RULE_OPTIONS}, ownApiKey`);
  const levels: Rule[] = [whole, ...parts.map(({ ownApiKey: _, ...rule }) => rule)];
  const settings = levels.map((rule) => fieldsOf(rule, `The limit ${name}`));
  const keyDepth = parts.findLastIndex(({ ownApiKey }) => ownApiKey) + 1;
  const hasSettings = keyDepth > 0 || settings.some((fields) => Object.keys(fields).length > 0);
  const rules = settings.map((fields, depth) => ({
    pattern: name + "/*".repeat(depth),
    ...(depth === keyDepth && hasSettings && { back_off_on: [PROVIDER_BUSY] }),
    ...(depth === 1 && each !== undefined && { scoped: true }),
    ...fields,
  }));
  const amounts = levels.flatMap(({ rate, budget }) => [...listOf(rate), ...listOf(budget)]);
  const used = amounts.flatMap((amount) => (typeof amount === "string" ? [] : Object.keys(amount)));
  const units = [...new Set([...named, ...used])].filter((it) => it !== "per" && it !== "calls");
  declare(name, { rules, hasSettings, units, isPublished: false });
  return {
    name,
    units,
    hasTenants: each !== undefined,
    needsKey: eachKey !== undefined,
    of(...keys) {
      if (keys.length === levels.length - 1) return { name, units, keys, endsInKey: !!eachKey };
      throw new TypeError(`${name}.of() takes one text for each of the options each and eachKey`);
    },
  };
}

/** A limit may be declared anew once services carry it. It never loses its settings. */
function declare(name: string, next: Declaration): void {
  const earlier = declared.get(name);
  const units = [...new Set([...(earlier?.units ?? []), ...next.units])];
  if (earlier?.hasSettings === true) {
    earlier.units = units;
    if (!next.hasSettings || JSON.stringify(next.rules) === JSON.stringify(earlier.rules)) return;
    if (!earlier.isPublished && !earlier.isReplaceable) {
      throw new TypeError(`The limit ${name} is declared twice. Declare it once, and import it`);
    }
  }
  const declaration = { ...next, units };
  declared.set(name, declaration);
  // A module that fails before its service leaves the limit unpublished, and is then loaded again.
  if (globalThis.process?.env["NODE_ENV"] === "development") {
    queueMicrotask(() => {
      declaration.isReplaceable = true;
    });
  }
}

/** Returns the value of `stet.rules`: the rules of all limits that are declared so far. */
export function publishRules(): string | undefined {
  for (const each of declared.values()) each.isPublished = true;
  const rules = [...declared.values()].flatMap(({ rules, units }) =>
    rules.with(0, { ...rules[0], units }),
  );
  return rules.length === 0 ? undefined : JSON.stringify(rules);
}

/** @throws TypeError if no service tells Stet about the limit, which would then limit nothing */
export function requirePublished({ name }: SelectedLimit): void {
  const { hasSettings, isPublished } = declared.get(name) ?? {};
  if (!hasSettings || isPublished) return;
  const remedy = "Declare it before the service; give a plain service metadata: stet.metadata()";
  throw new TypeError(`No service carries the rules of the limit ${name}. ${remedy}`);
}

/** Returns the parts of a limit's path after its name. `tenant` is asked only if it is needed. */
export function keysOf(selected: SelectedLimit, tenant: () => string): readonly string[] {
  if ("keys" in selected) return selected.keys;
  const { name, needsKey, hasTenants } = selected;
  if (needsKey) throw new TypeError(`The limit ${name} counts each key: write ${name}.of(…)`);
  return hasTenants ? [tenant()] : [];
}

/** @throws TypeError unless the amounts have exactly the units of the limit */
export function requireUnits({ name, units }: SelectedLimit, amounts: object, option: string) {
  const given = Object.keys(amounts);
  if (given.length === units.length && given.every((unit) => units.includes(unit))) return;
  const wanted = units.length === 0 ? "none" : units.join(", ");
  throw new TypeError(`${option} must have the units of the limit ${name}: ${wanted}`);
}

/** Converts a rule to the fields of a rules file, without those that are not set. */
function fieldsOf(rule: Rule, owner: string): object {
  const { concurrency, hold, rate, burst, budget, timeZone } = rule;
  const { whenSpent, maxWaiting, drop, maxWait } = rule;
  refuseUndefinedLimits(rule, owner);
  const rates = listOf(rate).flatMap((each) =>
    typeof each === "string" ? each : printAmounts(each, `/${printDuration(each.per, "per")}`),
  );
  const budgets = listOf(budget).flatMap((each) =>
    printAmounts(each, `/${BUDGET_PERIODS[each.per] ?? each.per}`),
  );
  const fields = {
    concurrency,
    hold,
    rates: rate && rates,
    burst: burst && printAmounts(burst, ""),
    budgets: budget && budgets,
    time_zone: timeZone,
    when_spent: whenSpent,
    max_waiting: maxWaiting,
    drop,
    max_wait: printDuration(maxWait, "maxWait"),
  };
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  // JSON would turn these into null, which sets no limit.
  const [unset] = given.find(([, it]) => typeof it === "number" && !Number.isFinite(it)) ?? [];
  if (unset !== undefined) throw new TypeError(`${owner} has no number for ${unset}`);
  return Object.fromEntries(given);
}

function printAmounts(amounts: object, period: string): string[] {
  const units = Object.entries(amounts).filter(([unit]) => unit !== "per");
  if (units.length === 0)
    throw new TypeError("A rate or budget needs an amount, such as calls: 60");
  return units.map(([unit, count]) => `${count}${unit === "calls" ? "" : unit}${period}`);
}
