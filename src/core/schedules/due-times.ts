import { Cron } from "croner";
import type { ScheduleTiming } from "#core/model/index";
import { needsDayAndWeekdayMatch, normalizeCron } from "./cron-expression.ts";

/** Size of the cache of parsed expressions. Each takes 80 KB, and under 0.1 ms to parse again. */
const PARSED_MAX = 64;
/**
 * Size of the cache of next due times. Many schedules share an expression, and storing a schedule
 * needs its due time twice.
 */
const DUE_TIMES_MAX = 16_384;
/** Cron works in seconds. */
const SECOND_MS = 1_000;

const parsed = new Map<string, Cron>();
const dueTimes = new Map<string, CachedDueTime>();

/**
 * A cached result: `dueMs` is the next due time for every time from `fromMs` until just before it.
 */
interface CachedDueTime {
  readonly fromMs: number;
  readonly dueMs: number | undefined;
}

/**
 * Returns the first due time after `timeMs`.
 *
 * @returns undefined if there is none
 * @throws an error whose message says what is wrong with a cron expression
 */
export function firstDueTimeAfter(timing: ScheduleTiming, timeMs: number): number | undefined {
  switch (timing.kind) {
    case "cron":
      return cronAfter(timing, timeMs);
    case "interval": {
      const { everyMs, offsetMs } = timing;
      return (Math.floor((timeMs - offsetMs) / everyMs) + 1) * everyMs + offsetMs;
    }
    case "dates":
      return timing.timesMs.find((dueMs) => dueMs > timeMs);
  }
}

/** Returns the last due time at or before `timeMs`, or undefined if there is none. */
export function lastDueTimeUpTo(timing: ScheduleTiming, timeMs: number): number | undefined {
  switch (timing.kind) {
    case "cron": {
      // `previousRuns` finds times strictly before the reference, in whole seconds.
      const reference = new Date((Math.floor(timeMs / SECOND_MS) + 1) * SECOND_MS);
      return cronOf(timing).previousRuns(1, reference)[0]?.getTime();
    }
    case "interval": {
      const { everyMs, offsetMs } = timing;
      return Math.floor((timeMs - offsetMs) / everyMs) * everyMs + offsetMs;
    }
    case "dates":
      return timing.timesMs.findLast((dueMs) => dueMs <= timeMs);
  }
}

function parseCron(expression: string, zone: string): Cron {
  const meant = normalizeCron(expression);
  return new Cron(meant, {
    timezone: zone,
    paused: true,
    domAndDow: needsDayAndWeekdayMatch(meant),
    // At a daylight-saving change, a time with a fixed hour, or list of hours, runs exactly once:
    // after the gap if it is skipped, and not again if it is repeated.
    fixedTimeRule: "no-wildcard",
  });
}

function cronAfter(
  timing: ScheduleTiming & { readonly kind: "cron" },
  timeMs: number,
): number | undefined {
  const key = keyOf(timing);
  const known = dueTimes.get(key);
  if (known !== undefined && known.fromMs <= timeMs && timeMs < (known.dueMs ?? Infinity)) {
    return known.dueMs;
  }
  const dueMs = cronOf(timing).nextRun(new Date(timeMs))?.getTime();
  keep(dueTimes, DUE_TIMES_MAX, key, { fromMs: timeMs, dueMs });
  return dueMs;
}

function keyOf({ expression, zone }: ScheduleTiming & { readonly kind: "cron" }): string {
  return `${zone} ${expression}`;
}

function cronOf(timing: ScheduleTiming & { readonly kind: "cron" }): Cron {
  const key = keyOf(timing);
  const known = parsed.get(key);
  if (known !== undefined) return known;
  const cron = parseCron(timing.expression, timing.zone);
  keep(parsed, PARSED_MAX, key, cron);
  return cron;
}

/** Caches an entry as the newest, and evicts the oldest if the map is full. */
function keep<V>(map: Map<string, V>, countMax: number, key: string, value: V): void {
  map.delete(key);
  if (map.size >= countMax) map.delete(map.keys().next().value as string);
  map.set(key, value);
}

/**
 * Parses a local time in a zone, such as `2027-01-31T09:00`.
 *
 * @returns milliseconds since the Unix epoch, or undefined if the text is not a valid time
 */
export function parseLocalTime(text: string, zone: string): number | undefined {
  const [, date, time = "00:00", second = ":00", fraction = ""] = LOCAL_TIME.exec(text) ?? [];
  if (date === undefined) return undefined;
  try {
    const wholeMs = parseCron(`${date}T${time}${second}`, zone).nextRun(new Date(0))?.getTime();
    return wholeMs === undefined ? undefined : wholeMs + Math.floor(Number(`0${fraction}`) * 1_000);
  } catch {
    return undefined;
  }
}

const LOCAL_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)?)?$/;
