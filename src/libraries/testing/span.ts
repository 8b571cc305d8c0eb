import { parseDurationMs } from "#base/duration";
import type { Span } from "./api.ts";

const UNIT_MS: Readonly<Record<string, number>> = {
  days: 86_400_000,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1_000,
  milliseconds: 1,
};

/**
 * Converts a duration to milliseconds.
 *
 * @throws Error if the value is not a valid duration
 */
export function spanToMs(span: Span): number {
  const spanMs = typeof span === "string" ? parseDurationMs(span) : sumOf(span);
  if (Number.isFinite(spanMs)) return Math.round(spanMs);
  const units = Object.keys(UNIT_MS).join(", ");
  throw new Error(`A length of time is a number of milliseconds, a text such as 30d, or ${units}`);
}

/** Sums the parts of a duration. Returns NaN if it has an unknown unit, such as `weeks`. */
function sumOf(span: Exclude<Span, string>): number {
  if (typeof span === "number") return span;
  const isUnknown = ([name, value]: [string, unknown]) =>
    !Object.hasOwn(UNIT_MS, name) && typeof value === "number" && value !== 0;
  if (Object.entries(span).some(isUnknown)) return Number.NaN;
  const parts = Object.entries(UNIT_MS) as [keyof typeof span, number][];
  return parts.reduce((sum, [unit, unitMs]) => sum + (span[unit] ?? 0) * unitMs, 0);
}
