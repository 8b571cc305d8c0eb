import type { Failure } from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";

/** How an error is shown where contents are encrypted. Only stored ones are encrypted. */
export type ShowError = (failure: Failure, isStored: boolean) => Failure;

/** Stands for texts that would be on the disk in plain text. */
const HIDDEN = "(encrypted: look at the invocation to read it)";

/** Leaves the code alone, for rows that go to the disk. */
export function hideError(failure: Failure): Failure {
  return { ...failure, message: HIDDEN, metadata: undefined, stacktrace: undefined };
}

/** A row with its errors as they may be shown. */
export function withShownErrors(row: InvocationRow, show: ShowError): InvocationRow {
  const { completionFailure, attempt } = row;
  const last = attempt?.lastFailure;
  const shown = attempt &&
    last && { ...attempt, lastFailure: { ...last, failure: show(last.failure, false) } };
  return {
    ...row,
    completionFailure: completionFailure && show(completionFailure, true),
    attempt: shown ?? attempt,
  };
}
