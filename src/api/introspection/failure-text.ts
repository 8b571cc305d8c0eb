import {
  type AttemptFailure,
  type Failure,
  formatFailureCode,
  hideSignedTokens,
} from "#core/model/index";

/** Formats a failure as attempts and promises show it: `[500 Internal] message`. */
export function formatFailureWithCodeName(failure: Failure): string {
  return `[${formatFailureCode(failure.code)}] ${hideSignedTokens(failure.message)}`;
}

/** The failure of an attempt, with its stack trace on the following lines. */
export function formatAttemptFailure({ failure }: AttemptFailure): string {
  const text = formatFailureWithCodeName(failure);
  return failure.stacktrace === undefined || failure.stacktrace === ""
    ? text
    : `${text}\n${failure.stacktrace}`;
}
