import {
  type AttemptFailure,
  type Failure,
  formatFailureCode,
  hideSignedTokens,
} from "#core/model/index";

/** `[409] killed`, as results print a failure. */
export function formatFailure(failure: Failure): string {
  return `[${failure.code}] ${hideSignedTokens(failure.message)}`;
}

/** `[500 Internal] message`, as attempts and promises print a failure. */
export function formatNamedFailure(failure: Failure): string {
  return `[${formatFailureCode(failure.code)}] ${hideSignedTokens(failure.message)}`;
}

/** The failure of an attempt, with its stack trace on the following lines. */
export function formatAttemptFailure({ failure }: AttemptFailure): string {
  const text = formatNamedFailure(failure);
  return failure.stacktrace === undefined || failure.stacktrace === ""
    ? text
    : `${text}\n${failure.stacktrace}`;
}
