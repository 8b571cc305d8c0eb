import { type Failure, hideSignedTokens, isExclusive } from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";

const ERROR_CHARACTERS_MAX = 300;
/**
 * Matches ids, long hexadecimal numbers and numbers, which differ between errors that have the same
 * cause.
 */
const VARIABLE_PARTS = /\b(?:[a-z]{2,6}_1[0-9A-Za-z]{10,}|[0-9a-f]{8}[0-9a-f-]{4,}|\d[\d.:-]*)\b/gi;
/**
 * The text that stands for each variable part, such as an id or a number, in a normalized error
 * message.
 */
export const VARIABLE_PART_MARK = "…";

/**
 * True if the invocation holds its key's lock, so that other exclusive calls for that key have to
 * wait.
 */
export function holdsKeyLock({ status, target }: InvocationRow): boolean {
  const hasBegun = status !== "pending" && status !== "scheduled" && status !== "completed";
  return hasBegun && isExclusive(target);
}

/**
 * Returns the first line of the invocation's final error, or else of its last attempt's error. It
 * hides signed tokens, and truncates a long line.
 */
export function errorSummaryOf(row: InvocationRow): string | undefined {
  const failure = failureOf(row);
  if (failure === undefined) return undefined;
  const line = hideSignedTokens(failure.message.split("\n", 1)[0] ?? "");
  return line.slice(0, ERROR_CHARACTERS_MAX).toWellFormed();
}

/**
 * Returns the error without its variable parts, so that it is equal for all invocations with the
 * same problem.
 */
export function normalizedErrorOf(row: InvocationRow): string | undefined {
  return errorSummaryOf(row)?.replaceAll(VARIABLE_PARTS, VARIABLE_PART_MARK);
}

function failureOf({ completionFailure, attempt }: InvocationRow): Failure | undefined {
  return completionFailure ?? attempt?.lastFailure?.failure;
}
