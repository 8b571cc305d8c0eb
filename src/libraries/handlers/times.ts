/** Sleeps and sends with a time. A replay compares no times, so they may read the clock. */
import { type ClientSendOptions, type Duration, rpc } from "@restatedev/restate-sdk/fetch";
import { delayOf, durationMs, isTime, msUntil } from "#libraries/client/duration";
import { refuseUnknown } from "./checks.ts";

/** The SDK refuses a negative duration, as the difference to a time that has passed is. */
export function sleepDuration(end: Date | Duration | number): Duration | number {
  if (isTime(end)) return msUntil(end);
  return durationMs(end ?? 0) < 0 ? 0 : end;
}

/**
 * Makes the options of a send in a handler. It takes those of the SDK's `rpc.sendOpts`, and the
 * time `at` in place of a `delay`. A time that has passed starts the call immediately.
 */
export function sendOptions<Input>(options: ClientSendOptions<Input> & { readonly at?: Date }) {
  refuseUnknown(options, "A send", "delay, at, idempotencyKey, limitKey, headers, input, name");
  return rpc.sendOpts<Input>({ ...options, delay: delayOf(options) ?? 0 });
}
