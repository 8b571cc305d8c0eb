import { type Failure, hideSignedTokens, isExclusive } from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";

const ERROR_CHARACTERS_MAX = 300;
/** Ids, long hexadecimal numbers, numbers: they differ where the problem is the same. */
const DIFFERENT = /\b(?:[a-z]{2,6}_1[0-9A-Za-z]{10,}|[0-9a-f]{8}[0-9a-f-]{4,}|\d[\d.:-]*)\b/gi;
/** Stands for what was taken out of a problem. */
export const DIFFERS = "…";

/** True if others that want the same key wait until it ends. */
export function holdsKey({ status, target }: InvocationRow): boolean {
  const hasBegun = status !== "pending" && status !== "scheduled" && status !== "completed";
  return hasBegun && isExclusive(target);
}

/** First line of the error with which it failed last, or has ended. */
export function errorOf(row: InvocationRow): string | undefined {
  const failure = failureOf(row);
  if (failure === undefined) return undefined;
  const line = hideSignedTokens(failure.message.split("\n", 1)[0] ?? "");
  return line.slice(0, ERROR_CHARACTERS_MAX).toWellFormed();
}

/** The error as it is the same for all who have this problem. */
export function problemOf(row: InvocationRow): string | undefined {
  return errorOf(row)?.replaceAll(DIFFERENT, DIFFERS);
}

function failureOf({ completionFailure, attempt }: InvocationRow): Failure | undefined {
  return completionFailure ?? attempt?.lastFailure?.failure;
}
