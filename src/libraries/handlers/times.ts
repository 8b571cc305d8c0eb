/** Sleeps and sends with a time. A replay compares no times, so they may read the clock. */
import { type ClientSendOptions, type Duration, rpc } from "@restatedev/restate-sdk/fetch";
import { delayOf, durationMs, isTime, msUntil, UNIT_MS } from "#libraries/client/duration";
import { refuseUnknown } from "./checks.ts";

/** The SDK refuses a negative duration, as the difference to a time that has passed is. */
export function sleepDuration(end: Date | Duration | number): Duration | number {
  if (isTime(end)) return msUntil(end);
  refuseUnreadable(end, "A sleep");
  return durationMs(end ?? 0) < 0 ? 0 : end;
}

/** The SDK takes a text or an unknown unit for zero, so the wait would end too early. */
function refuseUnreadable(duration: unknown, owner: string): void {
  const isLost = ([unit, count]: [string, unknown]) => !(unit in UNIT_MS) && Boolean(Number(count));
  if (typeof duration !== "string" && !Object.entries(duration ?? {}).some(isLost)) return;
  const units = Object.keys(UNIT_MS).join(", ");
  throw new TypeError(`${owner} needs a duration such as { minutes: 5 }, in ${units}`);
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
