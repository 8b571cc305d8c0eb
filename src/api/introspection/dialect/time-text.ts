import { sqlError } from "../query-error.ts";

const ZONE = String.raw`(Z|[+-]\d\d:?(?:\d\d)?|[\w/+-]+)`;
const TIME = String.raw`(\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?\s*${ZONE}?`;
const TIMESTAMP = new RegExp(String.raw`^(\d{4}-\d\d-\d\d)(?:[T ]${TIME})?$`, "i");

/**
 * Rewrites a timestamp literal for the engine. The default time is midnight, and the default zone
 * is UTC.
 */
export function normalizeTimestampLiteral(text: string): string {
  const [, day, time = "00:00:00", fraction = "0", zone = "Z"] = TIMESTAMP.exec(text.trim()) ?? [];
  if (day === undefined) {
    const detail = `Parser error: Error parsing timestamp from '${text}': write it as '2026-01-31'`;
    throw sqlError("QUERY_FAILED", `Arrow error: ${detail} or '2026-01-31T10:20:30.5Z'`);
  }
  const offset = zone.replace(/^([+-]\d\d)(\d\d)$/, "$1:$2").replace(/^z$/i, "+00");
  const separator = /^[+-]/.test(offset) ? "" : " ";
  return `${day} ${time}.${fraction.slice(0, 6)}${separator}${offset}`;
}

interface Length {
  readonly months: number;
  readonly days: number;
  readonly nanos: bigint;
}

const SECOND = 1_000_000_000;
const MONTHS_PER_YEAR = 12;
const DAYS_PER_MONTH = 30;
const HOURS_PER_DAY = 24;

/** The names of interval units, and the size of each unit. */
const UNITS: readonly (readonly [words: string, field: keyof Length, size: number])[] = [
  ["century centuries c cent", "months", 100 * MONTHS_PER_YEAR],
  ["decade decades decs", "months", 10 * MONTHS_PER_YEAR],
  ["year years y yr yrs", "months", MONTHS_PER_YEAR],
  ["month months mon mons", "months", 1],
  ["week weeks w", "days", 7],
  ["day days d", "days", 1],
  ["hour hours h hr hrs", "nanos", 3_600 * SECOND],
  ["minute minutes m min mins", "nanos", 60 * SECOND],
  ["second seconds s sec secs", "nanos", SECOND],
  ["millisecond milliseconds ms msec msecs msecond mseconds", "nanos", 1_000_000],
  ["microsecond microseconds us usec usecs usecond useconds", "nanos", 1_000],
  ["nanosecond nanoseconds ns", "nanos", 1],
];

/** Reads `1 month 2 days 3.5 seconds`; a number without a unit is in seconds. */
function lengthOf(text: string): Length {
  const parts = [...text.matchAll(/\s*([+-]?(?:\d+\.?\d*|\.\d+))\s*([a-zµ]*)(?=\s|$|[\d+-])/gi)];
  const isWhole = parts.length > 0 && parts.map(([part]) => part).join("") === text.trimEnd();
  const length = { months: 0, days: 0, nanos: 0 };
  for (const [, size = "", word = ""] of isWhole ? parts : []) {
    const unit = UNITS.find(([words]) => words.split(" ").includes(word.toLowerCase() || "s"));
    if (unit === undefined) throw invalidInterval(text);
    const [, field, factor] = unit;
    addTo(length, field, Number(size) * factor);
  }
  if (!isWhole) throw invalidInterval(text);
  return { ...length, nanos: BigInt(Math.round(length.nanos)) };
}

function invalidInterval(text: string): Error {
  const detail = `Invalid input syntax for type interval: ${JSON.stringify(text)}`;
  return sqlError("QUERY_FAILED", `Arrow error: Parser error: ${detail}`);
}

/**
 * Adds to a field of an interval. A fraction of a month carries into days (30 per month), and a
 * fraction of a day into hours.
 */
function addTo(length: Record<keyof Length, number>, field: keyof Length, size: number): void {
  const whole = field === "nanos" ? size : Math.trunc(size);
  length[field] += whole;
  const rest = size - whole;
  if (field === "months" && rest !== 0) addTo(length, "days", rest * DAYS_PER_MONTH);
  if (field === "days" && rest !== 0) addTo(length, "nanos", rest * HOURS_PER_DAY * 3_600 * SECOND);
}

/**
 * Returns the SQL for the months and whole days of an interval, dropping any part of less than a
 * day.
 */
export function intervalInWholeDaysSql(text: string): string {
  const { months, days, nanos } = lengthOf(text);
  const more = nanos / BigInt(HOURS_PER_DAY * 3_600 * SECOND);
  return `INTERVAL '${months} months ${BigInt(days) + more} days'`;
}

/** Rewrites an interval literal for the engine. */
export function intervalSql(text: string): string {
  const { months, days, nanos } = lengthOf(text);
  return `INTERVAL '${months} months ${days} days ${nanos / 1_000n} microseconds'`;
}

/** Prints an interval as it appears in the names of result columns. */
export function intervalColumnName(text: string): string {
  const { months, days, nanos } = lengthOf(text);
  const parts = `months: ${months}, days: ${days}, nanoseconds: ${nanos}`;
  return `IntervalMonthDayNano("IntervalMonthDayNano { ${parts} }")`;
}
