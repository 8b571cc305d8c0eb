/**
 * Validates and parses the settings of a flow-control rule other than concurrency, such as rates
 * and budgets.
 */

import { printCompactDuration } from "#base/format-duration";
import { shortenText } from "../encoding/shorten-text.ts";
import type { Budget, FlowLimits, Rate } from "./flow.ts";
import {
  estimateCalendarDurationDays,
  parseAmount,
  parseBudget,
  parseRate,
  parseWholeMs,
  printAmount,
  printBudget,
  printRate,
} from "./rate-text.ts";

/**
 * The maximum length of each list in a flow-control rule: rates, bursts, budgets, and error words
 * that trigger a back-off.
 */
const FLOW_LIST_MAX = 8;
const WEIGHT_MAX = 1_000;
const WAITING_MAX = 4_294_967_295;
export const LIMIT_WAIT_MS_MAX = 365 * 24 * 60 * 60 * 1_000;
const BACK_OFF_WORD = /^[^\p{C}\s,](?:[^\p{C},]{0,62}[^\p{C}\s,])?$/u;
const QUOTED_LENGTH_MAX = 80;

/**
 * The settings of a flow-control rule, as an operator writes them. The admin API, rule files and
 * the stored rules all use this form.
 */
export interface FlowSettings {
  readonly rates?: readonly string[];
  readonly burst?: readonly string[];
  readonly budgets?: readonly string[];
  readonly time_zone?: string;
  readonly weight?: number;
  readonly max_waiting?: number;
  readonly drop?: "newest" | "oldest";
  readonly max_wait?: string;
  readonly when_spent?: "wait" | "refuse";
  readonly hold?: "running" | "until-end";
  readonly back_off_on?: readonly string[];
}

export type FlowField = keyof FlowSettings;

/**
 * Changes to a rule's settings. A missing field stays as it is; null or an empty list removes it.
 */
export type FlowChanges = { readonly [K in FlowField]?: FlowSettings[K] | null | undefined };

/** All settings of a rule other than concurrency, in display order. */
export const FLOW_FIELDS = [
  "rates",
  "burst",
  "budgets",
  "time_zone",
  "weight",
  "max_waiting",
  "drop",
  "max_wait",
  "when_spent",
  "hold",
  "back_off_on",
] as const satisfies readonly FlowField[];

export class FlowSettingError extends Error {
  override readonly name = "FlowSettingError";
  readonly field: FlowField;

  constructor(field: FlowField, reason: string) {
    super(reason);
    this.field = field;
  }
}

/**
 * Applies changes to settings. Returns undefined if no field is left. Unknown fields, which a newer
 * version has written, are kept.
 */
export function changeFlowSettings(
  present: FlowSettings | undefined,
  changes: FlowChanges,
): FlowSettings | undefined {
  const named = Object.entries(changes).filter(([, value]) => value !== undefined);
  const left = Object.entries({ ...present, ...Object.fromEntries(named) }).filter(
    ([, value]) => value !== null && !(Array.isArray(value) && value.length === 0),
  );
  return left.length === 0 ? undefined : Object.fromEntries(left);
}

/**
 * Validates settings, and returns them with each text in its canonical spelling.
 *
 * @throws FlowSettingError
 */
export function checkFlowSettings(
  settings: FlowSettings,
  rule: { readonly pattern: string; readonly concurrency?: number | undefined },
): FlowSettings {
  const { rates, budgets, maxWaitMs, backOffOn } = readFlowSettings(settings);
  const bursts = readList("burst", settings.burst, parseAmount);
  checkList(
    "rates",
    rates,
    ({ unit, periodMs }) => `${unit} per ${printCompactDuration(periodMs)}`,
  );
  checkList("budgets", budgets, ({ unit, per }) => `${unit} per ${per}`);
  checkList("burst", bursts, ({ unit }) => unit);
  checkList("back_off_on", backOffOn, quote);
  for (const { unit, count } of bursts) {
    const counts = rates.filter((rate) => rate.unit === unit).map((rate) => rate.count);
    need(counts.length > 0, "burst", `the rule has no rate of ${unit}`);
    const most = Math.max(...counts);
    need(count <= most, "burst", `${count} is more than the rate allows in a period (${most})`);
  }
  const areWords = backOffOn.every((word) => BACK_OFF_WORD.test(word));
  need(areWords, "back_off_on", "each has 1 to 64 characters, no comma, and no space at its ends");
  checkRange("weight", settings.weight, 1, WEIGHT_MAX);
  checkRange("max_waiting", settings.max_waiting, 0, WAITING_MAX);
  const isZoned = settings.time_zone === undefined || isTimeZone(settings.time_zone);
  need(isZoned, "time_zone", "it is not a time zone such as Europe/Berlin or UTC");
  checkCompanions(settings, rule);
  const spelled = changeFlowSettings(settings, {
    rates: rates.map(printRate),
    burst: bursts.map(printAmount),
    budgets: budgets.map(printBudget),
    max_wait: maxWaitMs === undefined ? undefined : printCompactDuration(maxWaitMs),
  });
  return spelled ?? {};
}

/**
 * Parses settings into the limits that partitions enforce.
 *
 * @param offsets the UTC offsets of the settings' time zone
 * @throws FlowSettingError if the settings are invalid, which `checkFlowSettings` rules out
 */
export function readFlowSettings(
  settings: FlowSettings,
  offsets: Budget["offsets"] = [],
): FlowLimits {
  const bursts = readList("burst", settings.burst, parseAmount);
  // A burst applies to every rate with the same unit, and is capped at that rate's count.
  const withBurst = (rate: Rate): Rate => {
    const burst = bursts.find(({ unit }) => unit === rate.unit);
    return burst === undefined ? rate : { ...rate, burst: Math.min(burst.count, rate.count) };
  };
  return {
    rates: readList("rates", settings.rates, parseRate).map(withBurst),
    budgets: readList("budgets", settings.budgets, parseBudget).map((one) => ({ ...one, offsets })),
    weight: settings.weight,
    maxWaiting: settings.max_waiting,
    dropsOldest: settings.drop === "oldest" || undefined,
    maxWaitMs: settings.max_wait === undefined ? undefined : readMaxWait(settings.max_wait),
    refusesWhenSpent: settings.when_spent === "refuse" || undefined,
    holdsUntilEnd: settings.hold === "until-end" || undefined,
    backOffOn: settings.back_off_on ?? [],
  };
}

/** Rejects fields that only modify another field, if that field is missing. */
function checkCompanions(
  settings: FlowSettings,
  { pattern, concurrency }: Parameters<typeof checkFlowSettings>[1],
): void {
  const companions = [
    ["time_zone", "budgets", settings.budgets],
    ["when_spent", "budgets", settings.budgets],
    ["drop", "max_waiting", settings.max_waiting],
    ["hold", "concurrency", concurrency],
  ] as const;
  for (const [field, name, value] of companions) {
    const reason = `it has no effect without ${name}; set that too, or remove ${field}`;
    need(settings[field] === undefined || value !== undefined, field, reason);
  }
  const hasOldest = settings.drop !== "oldest" || settings.max_waiting !== 0;
  need(hasOldest, "drop", "with a max_waiting of 0, there is no older call to drop");
  const hasSiblings = settings.weight === undefined || pattern.includes("/");
  need(hasSiblings, "weight", `only limit keys take turns; use a pattern such as ${pattern}/KEY`);
}

function isTimeZone(timeZone: string): boolean {
  try {
    return new Intl.DateTimeFormat("en", { timeZone }) !== undefined;
  } catch {
    return false;
  }
}

function readMaxWait(text: string): number {
  const ms = parseWholeMs(text) ?? 0;
  const days = estimateCalendarDurationDays(text) ?? 0;
  const example = days >= 1 && days <= 365 ? `${days}d` : "30s";
  const reason = `${quote(text)} is not a duration from 1ms to 365d, such as ${example}`;
  need(ms >= 1 && ms <= LIMIT_WAIT_MS_MAX, "max_wait", reason);
  return ms;
}

function readList<T extends object>(
  field: FlowField,
  texts: readonly string[] | undefined,
  parse: (text: string) => T | string,
): readonly T[] {
  return (texts ?? []).map((text) => {
    const value = parse(text);
    if (typeof value === "string") throw new FlowSettingError(field, `${quote(text)}: ${value}`);
    return value;
  });
}

function checkList<T>(field: FlowField, list: readonly T[], nameOf: (item: T) => string): void {
  need(list.length <= FLOW_LIST_MAX, field, `a rule can have at most ${FLOW_LIST_MAX}`);
  const twice = list.map(nameOf).find((name, index, names) => names.indexOf(name) !== index);
  need(twice === undefined, field, `it has two entries for ${twice}`);
}

function checkRange(field: FlowField, value: number | undefined, min: number, max: number): void {
  const fits = value === undefined || (Number.isInteger(value) && value >= min && value <= max);
  need(fits, field, `it must be a whole number from ${min} to ${max}`);
}

function need(isMet: boolean, field: FlowField, reason: string): void {
  if (!isMet) throw new FlowSettingError(field, reason);
}

function quote(text: string): string {
  return JSON.stringify(shortenText(text, QUOTED_LENGTH_MAX));
}
