/** The durations of the SDK, such as `{ minutes: 5 }`. */
import type { Duration } from "@restatedev/restate-sdk/fetch";

export const UNIT_MS = {
  days: 86_400_000,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1_000,
  milliseconds: 1,
} as const satisfies Required<Duration>;
export const UNITS = Object.keys(UNIT_MS) as (keyof Duration)[];
/** Luxon and Temporal have these as getters, which are no keys of the object. */
const LARGER_UNITS = ["years", "quarters", "months", "weeks"];
const LIKE_UNIT = /^(year|month|week|day|hour|hr|min(ute)?|sec(ond)?|milli(second)?|[dhms])s?$/i;

/** Reads the known units by name, as the SDK does, and ignores all else. */
export function sumOfUnits(duration: Duration | undefined): number {
  return UNITS.reduce((sum, unit) => sum + UNIT_MS[unit] * Number(duration?.[unit] ?? 0), 0);
}

/**
 * The SDK takes a text, a date, a promise or an unknown unit for zero, so the wait would end too
 * early. Beside a known unit, a member that looks like no unit is the caller's own data.
 */
export function isUnreadable(duration: unknown): boolean {
  if (typeof duration === "number") return Number.isNaN(duration);
  if (typeof duration !== "object") return duration !== undefined && duration !== false;
  const members: Record<string, unknown> = Object(duration);
  const hasUnit = UNITS.some((unit) => unit in members);
  const isPlain = Object.prototype.toString.call(members) === "[object Object]";
  if (hasUnit ? Number.isNaN(sumOfUnits(members)) : !isPlain) return true;
  const unknown = otherKeysOf(members).filter((name) => !hasUnit || LIKE_UNIT.test(name));
  return [...LARGER_UNITS, ...unknown].some((name) =>
    hasUnit ? Number(members[name]) : members[name],
  );
}

function otherKeysOf(duration: object): string[] {
  return Object.keys(duration).filter((name) => !(name in UNIT_MS));
}

/** Returns NaN for an unreadable duration, or one with any key that is no unit. */
export function durationMs(duration: Duration | number): number {
  if (typeof duration === "number") return duration;
  const isWrong = otherKeysOf(duration).length > 0 || isUnreadable(duration);
  return isWrong ? Number.NaN : sumOfUnits(duration);
}

/** A date that has passed through JSON, as an input or a step's result, is a text. */
export function isTime(value: unknown): value is Date {
  return value instanceof Date || (typeof value === "string" && /^\d{4}-\d\d-\d\d/.test(value));
}

/** Returns 0 for a time that has passed. */
export function msUntil(time: Date): number {
  const ms = isTime(time) ? new Date(time).getTime() - Date.now() : Number.NaN;
  if (Number.isNaN(ms)) throw new TypeError(`The time must be a valid Date, but is ${time}`);
  return Math.max(ms, 0);
}

/** Returns the delay of a send, which may name a time instead. */
export function delayOf<Delay>(send: {
  readonly at?: Date | undefined;
  readonly delay?: Delay | undefined;
}): Delay | Duration | undefined {
  if (send.at === undefined) return send.delay;
  if (send.delay !== undefined) throw new TypeError("A send takes either at or delay");
  return { milliseconds: msUntil(send.at) };
}
