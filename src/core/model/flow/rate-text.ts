/** Parses and prints rates, bursts and budgets. A parser returns an error message as a string. */
import { parseDurationMs } from "#base/duration";
import { DurationError } from "#base/duration-error";
import { printCompactDuration } from "#base/format-duration";
import { type Budget, CALLS_UNIT, type Rate } from "./flow.ts";

const FLOW_COUNT_MAX = 1_000_000_000_000_000;
const RATE_PERIOD_MS_MIN = 100;
const RATE_PERIOD_MS_MAX = 31 * 24 * 60 * 60 * 1_000;

const UNIT_NAME = /^[a-z][a-z0-9_-]{0,31}$/;
/**
 * Matches suffixes that are part of a number: `5k` does not mean 5 of the unit "k", nor `1e6` 1 of
 * "e6".
 */
const NUMBER_SUFFIX = /^(?:[kmb]|e\d.*)$/;
const NUMBER = "(\\d{1,4}(?:\\.\\d+)?) ?";
/**
 * Matches a duration in years, months and days. Months are `mo` or `M`, since a lowercase `m` means
 * minutes.
 */
const MONTHS_AND_YEARS = new RegExp(
  `^P?(?:${NUMBER}[yY](?:ears?|rs?)?,? ?)?(?:${NUMBER}(?:[mM]o(?:nths?|ns?|s)?|M),? ?)?` +
    "(?:(\\d{1,4}) ?[dD](?:ays?)?)?$",
);
/** The accepted spellings of each calendar period. Printing uses the first. */
const CALENDAR_PERIODS = {
  hour: ["1h", "h", "hour", "1hour"],
  day: ["1d", "d", "day", "1day"],
  month: ["1mo", "mo", "month", "1month"],
} as const satisfies Record<Budget["per"], readonly string[]>;

/** A count of calls or of another unit. */
type Amount = Pick<Rate, "unit" | "count">;

/** Reads `50` or `20000tokens`. */
export function parseAmount(text: string): Amount | string {
  const [, digits, name = ""] = /^(\d+) ?(\p{L}.*)?$/u.exec(text.trim()) ?? [];
  if (digits === undefined) return "the count must be a whole number, as in 50 or 20000tokens";
  const count = Number(digits);
  if (count === 0) return "a count of 0 would never let a call go";
  if (count > FLOW_COUNT_MAX) return "the count may be at most 10^15";
  if (name === "") return { unit: CALLS_UNIT, count };
  if (NUMBER_SUFFIX.test(name)) return "write the count with all its digits, as in 5000";
  if (UNIT_NAME.test(name)) return { unit: name, count };
  return 'a unit has up to 32 lowercase letters, digits, "_" and "-", and starts with a letter';
}

export function printAmount({ unit, count }: Amount): string {
  return unit === CALLS_UNIT ? String(count) : `${count}${unit}`;
}

/** Reads `500/1m`, `10/s` or `200000tokens/1m`. */
export function parseRate(text: string): Rate | string {
  const parts = splitAtSlash(text);
  if (parts === undefined) return "a rate is a count and a period, as in 500/1m or 200000tokens/1m";
  const amount = parseAmount(parts.amount);
  if (typeof amount === "string") return amount;
  const period = /^[a-z]/.test(parts.period) ? `1${parts.period}` : parts.period;
  const periodMs = parseWholeMs(period);
  if (periodMs === undefined) {
    const usual = "the period must be a duration such as 1s, 1m or 1h";
    if (estimateCalendarDurationDays(period) === undefined) return usual;
    return `${usual}; for a month, write 30d, or set a budget per calendar month`;
  }
  if (periodMs < RATE_PERIOD_MS_MIN || periodMs > RATE_PERIOD_MS_MAX) {
    return "the period must be from 100ms to 31d";
  }
  return { ...amount, periodMs };
}

/** Prints a rate without its burst, which is a separate setting. */
export function printRate(rate: Rate): string {
  return `${printAmount(rate)}/${printCompactDuration(rate.periodMs)}`;
}

/** Reads `1000/1h`, `5000000tokens/1d` or `200dollars/1mo`. */
export function parseBudget(text: string): Omit<Budget, "offsets"> | string {
  const parts = splitAtSlash(text);
  if (parts === undefined) return "a budget is a count and a period, as in 5000000tokens/1d";
  const amount = parseAmount(parts.amount);
  if (typeof amount === "string") return amount;
  const per = (["hour", "day", "month"] as const).find((name) =>
    CALENDAR_PERIODS[name].some((spelling) => spelling === parts.period),
  );
  if (per !== undefined) return { ...amount, per };
  return "a budget covers a calendar hour (1h), day (1d) or month (1mo); otherwise use a rate";
}

export function printBudget(budget: Omit<Budget, "offsets">): string {
  return `${printAmount(budget)}/${CALENDAR_PERIODS[budget.per][0]}`;
}

/** Parses a duration to milliseconds. Returns undefined if it is invalid or not a whole number. */
export function parseWholeMs(text: string): number | undefined {
  try {
    const ms = parseDurationMs(text);
    return Number.isInteger(ms) ? ms : undefined;
  } catch (error) {
    if (error instanceof DurationError) return undefined;
    throw error;
  }
}

/**
 * Estimates the days in a duration like `6mo`, `1 year` or `P1Y6M`. Returns undefined if it has no
 * months or years.
 */
export function estimateCalendarDurationDays(text: string): number | undefined {
  const [, years, months, days] = MONTHS_AND_YEARS.exec(text) ?? [];
  if (years === undefined && months === undefined) return undefined;
  const all = 12 * Number(years ?? 0) + Number(months ?? 0);
  return Math.round(365 * Math.floor(all / 12) + 30 * (all % 12)) + Number(days ?? 0);
}

function splitAtSlash(text: string): { amount: string; period: string } | undefined {
  const [amount = "", period, ...rest] = text.split("/");
  return period === undefined || rest.length > 0 ? undefined : { amount, period: period.trim() };
}
