import { parseDuration } from "#base/duration";
import { DurationError } from "#base/duration-error";
import { TIME_MS_MAX } from "#core/model/index";
import { parseDateMs } from "#platform/parse-date";
import { invalidArgument } from "#runtime/submit/ingress-error";

const NS_PER_MS = 1_000_000n;

/**
 * Returns the time at which a delayed send is due, in milliseconds since the Unix epoch. Fractions
 * of a millisecond are rounded up, so the send is never early.
 *
 * @param source the part of the request that held the delay, for the error message
 * @param delay ISO 8601 duration or "friendly" notation
 * @throws IngressError if the delay is malformed or too long
 */
export function parseExecutionTime(
  delay: string,
  nowMs: number,
  source = "delay query parameter",
): number {
  try {
    const executionTimeMs = nowMs + parseDelayMs(delay);
    if (executionTimeMs <= TIME_MS_MAX) return executionTimeMs;
    throw new DurationError("the delay ends after the year 9999");
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
    throw invalidArgument(`bad ${source}, must be a ISO8601 duration: ${error.message}`);
  }
}

const RFC_3339 = /^\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;

/**
 * Reads the time at which a send is due, in milliseconds since the Unix epoch.
 *
 * @throws IngressError if it is not written as RFC 3339 says
 */
export function parseRfc3339Time(text: string): number {
  const timeMs = RFC_3339.test(text)
    ? parseDateMs(text.toUpperCase().replace(" ", "T"))
    : Number.NaN;
  // A time before 1970 becomes 0, so the call starts immediately, as for any past time.
  if (!Number.isNaN(timeMs)) return Math.max(0, timeMs);
  throw invalidArgument(`bad time '${text}', must be like 2030-01-31T18:00:00Z`);
}

/**
 * Parses a duration into milliseconds, rounded up.
 *
 * @throws DurationError
 */
export function parseDelayMs(text: string): number {
  return Number((parseDuration(text) + NS_PER_MS - 1n) / NS_PER_MS);
}
