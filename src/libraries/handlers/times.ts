/** Sleeps and sends with a time. A replay compares no times, so they may read the clock. */
import { type ClientSendOptions, type Duration, rpc } from "@restatedev/restate-sdk/fetch";
import { delayOf, isTime, msUntil, UNIT_MS } from "#libraries/client/duration";
import { refuseUnknown } from "./checks.ts";

const UNITS = Object.keys(UNIT_MS) as (keyof Duration)[];
/** Luxon and Temporal have these as getters, which are no keys of the object. */
const LARGER_UNITS = ["years", "quarters", "months", "weeks"];
const LIKE_UNIT = /^(year|month|week|day|hour|hr|min(ute)?|sec(ond)?|milli(second)?|[dhms])s?$/i;

/**
 * The SDK refuses a negative duration, as the difference to a time that has passed is.
 *
 * @param mayRefuse false for a call of an older order, whose journal may have an unreadable sleep
 */
export function sleepDuration(end: Date | Duration | number, mayRefuse = true): Duration | number {
  if (isTime(end)) return mayRefuse || !Number.isNaN(new Date(end).getTime()) ? msUntil(end) : 0;
  if (typeof end === "number") return Math.max(end, 0);
  if (mayRefuse) refuseUnreadable(end, "A sleep");
  const ms = UNITS.reduce((sum, unit) => sum + UNIT_MS[unit] * Number(end?.[unit] ?? 0), 0);
  return ms < 0 ? 0 : end;
}

/**
 * The SDK takes a text or an unknown unit for zero, so the wait would end too early. Beside a known
 * unit, a member that looks like no unit is the caller's own data.
 */
function refuseUnreadable(duration: unknown, owner: string): void {
  const members: Record<string, unknown> = Object(duration);
  const hasUnit = UNITS.some((unit) => unit in members);
  const unknown = Object.keys(members).filter((name) => !(name in UNIT_MS));
  const lost = [...LARGER_UNITS, ...unknown.filter((name) => !hasUnit || LIKE_UNIT.test(name))];
  if (typeof duration !== "string" && !lost.some((name) => Number(members[name]))) return;
  throw new TypeError(`${owner} needs a duration such as { minutes: 5 }, in ${UNITS.join(", ")}`);
}

/**
 * Makes the options of a send in a handler. It takes those of the SDK's `rpc.sendOpts`, and the
 * time `at` in place of a `delay`. A time that has passed starts the call immediately.
 */
export function sendOptions<Input>(options: ClientSendOptions<Input> & { readonly at?: Date }) {
  refuseUnknown(options, "A send", "delay, at, idempotencyKey, limitKey, headers, input, name");
  refuseUnreadable(options.delay, "The delay of a send");
  return rpc.sendOpts<Input>({ ...options, delay: delayOf(options) ?? 0 });
}
