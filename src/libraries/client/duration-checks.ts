/** Checks the durations that the SDK gets, for programs that no compiler has checked. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { UNIT_MS } from "./duration.ts";
import { warnOnce } from "./options.ts";

export const UNITS = Object.keys(UNIT_MS) as (keyof Duration)[];
const NEEDS_DURATION = `needs a duration such as { minutes: 5 }, in ${UNITS.join(", ")}`;
/** Luxon and Temporal have these as getters, which are no keys of the object. */
const LARGER_UNITS = ["years", "quarters", "months", "weeks"];
const LIKE_UNIT = /^(year|month|week|day|hour|hr|min(ute)?|sec(ond)?|milli(second)?|[dhms])s?$/i;
const KEY_RETENTION = /^(idempotency|workflow)Retention$/;
const OTHER_DURATION = /(Retention|Timeout|Interval)$/;

/**
 * The SDK takes a text or an unknown unit for zero, so the wait would end too early. Beside a known
 * unit, a member that looks like no unit is the caller's own data.
 */
function isUnreadable(duration: unknown): boolean {
  if (typeof duration !== "object") return typeof duration === "string" || Number.isNaN(duration);
  const members: Record<string, unknown> = Object(duration);
  if (UNITS.some((unit) => Number.isNaN(Number(members[unit] ?? 0)))) return true;
  const hasUnit = UNITS.some((unit) => unit in members);
  const unknown = Object.keys(members).filter((name) => !(name in UNIT_MS));
  const lost = [...LARGER_UNITS, ...unknown.filter((name) => !hasUnit || LIKE_UNIT.test(name))];
  return lost.some((name) => Number(members[name]));
}

/** Units without values may mean a wait that is optional, so they get only a warning. */
export function refuseUnreadable(duration: unknown, owner: string): void {
  if (isUnreadable(duration)) throw new TypeError(`${owner} ${NEEDS_DURATION}`);
  const members: Record<string, unknown> = Object(duration);
  const given = UNITS.filter((unit) => unit in members);
  if (given.length === 0 || given.some((unit) => (members[unit] ?? null) !== null)) return;
  warnOnce(`${owner} has no value for ${given[0]}, so it is zero. If you mean that, pass 0`);
}

/**
 * Checks the SDK's options of a service or handler. Released versions have taken any duration.
 *
 * @throws TypeError only for a key's retention, without which a duplicate would run again
 */
export function checkDurations(options: { retryPolicy?: object } | undefined, owner: string): void {
  for (const [name, value] of Object.entries({ ...options, ...options?.retryPolicy })) {
    if (KEY_RETENTION.test(name)) refuseUnreadable(value, `${owner}, in ${name},`);
    else if (OTHER_DURATION.test(name) && isUnreadable(value))
      warnOnce(`${owner}, in ${name}, ${NEEDS_DURATION}. Anything else counts as zero`);
  }
}
