/** Checks of options at run time, for programs that no compiler has checked. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { printCompactDuration } from "#base/format-duration";
import { durationMs, UNITS } from "#libraries/client/duration";

export { refuseUnknown } from "#libraries/client/options";
export { durationMs };

/** A value from a missing setting or variable must not leave a limit without effect. */
export function refuseUndefinedLimits(options: object, owner: string): void {
  for (const [name, value] of Object.entries(options)) {
    if (!["limit", "concurrency", "rate", "budget"].includes(name)) continue;
    if ((value ?? undefined) !== undefined) continue;
    throw new TypeError(`${owner} has no value for ${name}. To limit nothing, leave it out`);
  }
}

/** Prints a duration as Stet reads it. An absent one stays absent. */
export function printDuration(duration: Duration, name: string): string;
export function printDuration(duration: Duration | undefined, name: string): string | undefined;
export function printDuration(duration: Duration | undefined, name: string): string | undefined {
  if (duration === undefined) return undefined;
  const ms = typeof duration === "number" ? Number.NaN : durationMs(duration);
  if (ms >= 1 && ms <= Number.MAX_SAFE_INTEGER) return printCompactDuration(Math.round(ms));
  throw new TypeError(`${name} must be a duration such as { minutes: 5 }, in ${UNITS.join(", ")}`);
}

export function listOf<T>(value: T | readonly T[] | undefined): readonly T[] {
  return value === undefined ? [] : Array.isArray(value) ? value : [value as T];
}

/** An action has used the context. */
export class UseInStepError extends TypeError {}
