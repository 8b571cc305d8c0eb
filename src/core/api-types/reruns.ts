/** The rules for reruns that the server, the commands and the console share. */

/**
 * The sentence that goes with each restart under a new id. It has a condition because nothing
 * stored tells a key that the server generated from a caller's own ULID.
 */
export const OLD_RESULT_NOTICE =
  "If the caller sent an idempotency key, it keeps giving the old result. For a failed call, " +
  '"stet invocations rerun ID --keep-key" gives the key the new one instead';

/** The sentence that goes with the rerun of a killed call. */
export const KILLED_SENDS_NOTICE =
  "An operator's kill also ends unfinished sends, even delayed ones. A rerun does not repeat " +
  "those among its kept steps, and one with a key that had started stays killed";

export interface EndedCall {
  readonly isOfWorkflow: boolean;
  readonly hasIdempotencyKey: boolean;
  readonly hasSucceeded: boolean;
}

/** Returns the reason why a call cannot run again under its key, or undefined if it can. */
export function findKeptKeyProblem(call: EndedCall): string | undefined {
  if (!call.isOfWorkflow && !call.hasIdempotencyKey) return "It has no idempotency key to keep";
  return call.hasSucceeded ? "It has succeeded, and its key keeps that result" : undefined;
}
