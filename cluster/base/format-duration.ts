/** Prints durations. A library that imports this file bundles none of the parsers. */
import { assert } from "./assert.ts";

/** The units of a millisecond or more, with their lengths in milliseconds. */
const PRINTED_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1_000],
  ["ms", 1],
] as const;

/**
 * Formats milliseconds, rounded to microseconds, in a form that `parseDuration` accepts: `1m 30s`.
 */
export function formatDuration(durationMs: number): string {
  assert(durationMs >= 0, "a duration is not negative");
  const parts: string[] = [];
  const us = Math.round((durationMs % 1) * 1_000);
  let restMs = Math.floor(durationMs) + (us === 1_000 ? 1 : 0);
  for (const [unit, unitMs] of PRINTED_UNITS) {
    const count = Math.floor(restMs / unitMs);
    restMs %= unitMs;
    if (count > 0) parts.push(`${count}${unit}`);
  }
  if (us > 0 && us < 1_000) parts.push(`${us}us`);
  return parts.length === 0 ? "0s" : parts.join(" ");
}

/** Prints a duration as one word, so that a shell does not split it. */
export function printCompactDuration(ms: number): string {
  return formatDuration(ms).replaceAll(" ", "");
}
