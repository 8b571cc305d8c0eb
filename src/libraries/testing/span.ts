import { parseDurationMs } from "#base/duration";
import { sumOfUnits, UNIT_MS, UNITS } from "#libraries/client/duration";
import type { Span } from "./api.ts";

/**
 * Converts a duration to milliseconds.
 *
 * @throws Error if the value is not a valid duration
 */
export function spanToMs(span: Span): number {
  const spanMs = typeof span === "string" ? parseDurationMs(span) : sumOf(span);
  if (Number.isFinite(spanMs)) return Math.round(spanMs);
  const units = UNITS.join(", ");
  throw new Error(`A length of time is a number of milliseconds, a text such as 30d, or ${units}`);
}

/** Sums the parts of a duration. Returns NaN if it has an unknown unit, such as `weeks`. */
function sumOf(span: Exclude<Span, string>): number {
  if (typeof span === "number") return span;
  const isUnknown = ([name, value]: [string, unknown]) =>
    !Object.hasOwn(UNIT_MS, name) && typeof value === "number" && value !== 0;
  return Object.entries(span).some(isUnknown) ? Number.NaN : sumOfUnits(span);
}
