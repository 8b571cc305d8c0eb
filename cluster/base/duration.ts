/** Durations as people write and read them: ISO 8601, or numbers with units. */
import { assert } from "./assert.ts";
import { DurationError } from "./duration-error.ts";
import type { ParsedDuration } from "./duration-units.ts";
import { parseFriendlyDuration } from "./friendly-duration.ts";
import { parseIsoDuration } from "./iso-duration.ts";

const ISO_START = /^[+-]?[Pp]/;
const NS_PER_MS = 1_000_000n;
/** The units of a millisecond or more, with their lengths in milliseconds. */
const PRINTED_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1_000],
  ["ms", 1],
] as const;

/**
 * Parses `PT1.5S`, `1h 30m`, `2 days`, `0`.
 *
 * @returns nanoseconds, not negative
 * @throws DurationError
 */
export function parseDuration(text: string): bigint {
  if (text === "") {
    throw new DurationError(
      "an empty string is not a valid duration in either the ISO 8601 format or " +
        'Jiff\'s "friendly" format',
    );
  }
  if (text === "0") return 0n;
  const { components, negative } = ISO_START.test(text)
    ? parseIsoDuration(text)
    : inFriendlyFormat(text);
  const { nanoseconds } = components;
  if (nanoseconds === undefined) throw new DurationError("please use units of days or smaller");
  if (negative && nanoseconds > 0n) {
    throw new DurationError(
      "negative signed durations cannot be converted to an unsigned duration",
    );
  }
  return nanoseconds;
}

/**
 * Parses a duration into milliseconds, possibly with a fraction. See `parseDuration` for the
 * syntax.
 */
export function parseDurationMs(text: string): number {
  const nanoseconds = parseDuration(text);
  return Number(nanoseconds / NS_PER_MS) + Number(nanoseconds % NS_PER_MS) / Number(NS_PER_MS);
}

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

function inFriendlyFormat(text: string): ParsedDuration {
  try {
    return parseFriendlyDuration(text);
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
    throw new DurationError(
      `failed to parse input in the "friendly" duration format: ${error.message}`,
    );
  }
}
