/** Describes limits and durations in words, for the reports on service metadata. */
import { formatDuration } from "#base/duration";
import { CALLS_UNIT, readFlowSettings } from "#core/model/index";
import type { RuleLimitFields } from "./rule-document.ts";

const TIME_WORDS: Readonly<Record<string, string>> = {
  d: "day",
  h: "hour",
  m: "minute",
  s: "second",
  ms: "millisecond",
};

/** Formats a duration in words, such as `1 day 12 hours`. */
export function inWords(ms: number): string {
  return formatDuration(ms).replace(/(\d+)([a-z]+)/g, (_, count: string, unit: string) =>
    counted(Number(count), TIME_WORDS[unit] ?? unit),
  );
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function present(...texts: readonly (string | false | undefined)[]): readonly string[] {
  return texts.filter((text) => typeof text === "string");
}

/** Returns a phrase for each limit of a rule, such as `at most 5 calls at a time`. */
export function listRuleLimits({
  concurrency,
  flow = {},
}: Omit<RuleLimitFields, "disabled">): readonly string[] {
  const { rates, budgets, weight, maxWaiting, maxWaitMs, backOffOn, ...is } =
    readFlowSettings(flow);
  const amount = (count: number, unit: string) =>
    unit === CALLS_UNIT ? counted(count, "start") : `${count} ${unit}`;
  const zone = flow.time_zone === undefined ? "" : ` in ${flow.time_zone}`;
  const dropped = is.dropsOldest ? "oldest" : "newest";
  return present(
    concurrency !== undefined && `at most ${counted(concurrency, "call")} at a time`,
    is.holdsUntilEnd && "a call keeps its slot until it ends",
    ...rates.map(({ count, unit, periodMs, burst }) => {
      const atOnce = burst === undefined ? "" : `, ${burst} at once`;
      return `at most ${amount(count, unit)} in ${inWords(periodMs)}${atOnce}`;
    }),
    ...budgets.map(
      ({ count, unit, per }) => `a budget of ${amount(count, unit)} per ${per}${zone}`,
    ),
    is.refusesWhenSpent && "a spent budget refuses calls",
    weight !== undefined && `weight ${weight}`,
    maxWaiting !== undefined && `beyond ${maxWaiting} waiting, the ${dropped} call is refused`,
    maxWaitMs !== undefined && `a call waits at most ${inWords(maxWaitMs)}`,
    backOffOn.length > 0 && `calls back off on ${backOffOn.join(", ")}`,
  );
}

export function describeRuleLimits(rule: RuleLimitFields): string {
  const limits = listRuleLimits(rule).join("; ") || "no limit";
  return rule.disabled ? `disabled; ${limits}` : limits;
}
