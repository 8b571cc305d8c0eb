/** Durations as people write and read them: ISO 8601, or numbers with units. */
import { DurationError } from "./duration-error.ts";
import type { ParsedDuration } from "./duration-units.ts";
import { parseFriendlyDuration } from "./friendly-duration.ts";
import { parseIsoDuration } from "./iso-duration.ts";

export { formatDuration } from "./format-duration.ts";

const ISO_START = /^[+-]?[Pp]/;
const NS_PER_MS = 1_000_000n;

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
