/** Sleeps and sends with a time. A replay compares no times, so they may read the clock. */
import { type ClientSendOptions, type Duration, rpc } from "@restatedev/restate-sdk/fetch";
import { delayOf, isTime, msUntil, sumOfUnits } from "#libraries/client/duration";
import { refuseUnreadable } from "#libraries/client/duration-checks";
import { refuseUnknown } from "./checks.ts";

/**
 * The SDK refuses a negative duration, as the difference to a time that has passed is.
 *
 * @param mayRefuse false for a call of an older order, whose journal may have an unreadable sleep
 */
export function sleepDuration(end: Date | Duration | number, mayRefuse = true): Duration | number {
  if (isTime(end)) return mayRefuse || !Number.isNaN(new Date(end).getTime()) ? msUntil(end) : 0;
  if (mayRefuse) refuseUnreadable(end ?? Number.NaN, "A sleep or timeout");
  if (typeof end === "number") return Math.max(end, 0);
  return sumOfUnits(end) < 0 ? 0 : end;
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
