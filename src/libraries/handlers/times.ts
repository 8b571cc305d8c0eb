/**
 * Prepares the times of sleeps, sends and retries for the SDK. A replay compares no times, so they
 * may read the clock.
 */
import { type ClientSendOptions, type Duration, rpc } from "@restatedev/restate-sdk/fetch";
import { delayOf, isTime, isUnreadable, msUntil, sumOfUnits } from "#libraries/client/duration";
import { NEEDS_DURATION, refuseUnreadable } from "#libraries/client/duration-checks";
import { warnOnce } from "#libraries/client/options";
import type { StepRetries } from "#libraries/client/stream-types";
import { refuseUnknown } from "./checks.ts";
import { RetryableError } from "./errors.ts";

const RETRY_TIMES = ["maxRetryDuration", "initialRetryInterval", "maxRetryInterval"] as const;
/** These 100 years stand for any longer time. */
const RETRY_MS_MAX = 100 * 365 * 86_400_000;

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

/**
 * The SDK takes an unreadable time of a retry for zero, and its attempt hangs at a negative or an
 * infinite one. A step that succeeds needs none of them, so this warns, and refuses nothing.
 */
function retryMs(time: Duration | number | undefined, name: string): number | undefined {
  if ((time ?? undefined) === undefined) return undefined;
  const ms = typeof time === "number" ? time : sumOfUnits(time);
  const isWrong = isUnreadable(time);
  if (isWrong) warnOnce(`${name} ${NEEDS_DURATION}`);
  if (ms > 0 || (ms === 0 && !isWrong)) return Math.min(ms, RETRY_MS_MAX);
  // An ignored bound, or a delay of zero, could let a step repeat without end.
  return name === "maxRetryDuration" ? 0 : undefined;
}

export function withValidTimes<Options extends StepRetries & { serde?: unknown }>(
  options: Options,
): Options {
  // The SDK also reads getters and inherited options, which a spread leaves out.
  const { serde, maxRetryAttempts, retryIntervalFactor } = options;
  const valid = { ...options, serde, maxRetryAttempts, retryIntervalFactor };
  for (const name of RETRY_TIMES) Reflect.set(valid, name, retryMs(options[name], name));
  return valid;
}

/** Changes the error itself, as `withCauses` does. */
export function withValidDelay<T>(error: T): T {
  if (error instanceof RetryableError)
    Reflect.set(error, "retryAfter", retryMs(error.retryAfter, "retryAfter"));
  return error;
}
