import { hideSignedTokens } from "./security/signed-token.ts";

/** A terminal failure of an invocation or of one of its steps, as handlers and callers see it. */
export interface Failure {
  /** Invocation error code; HTTP status codes are used where they fit. */
  readonly code: number;
  readonly message: string;
  /** User metadata, in the order in which the handler gave it. */
  readonly metadata: readonly (readonly [string, string])[] | undefined;
  readonly stacktrace: string | undefined;
}

/** Builds a failure that carries only a code and a message. */
export function failureOf(code: number, message: string): Failure {
  return { code, message, metadata: undefined, stacktrace: undefined };
}

/** Formats a failure as invocation results show it: `[409] killed`. */
export function formatFailure(failure: Failure): string {
  return `[${failure.code}] ${hideSignedTokens(failure.message)}`;
}

/** Failure of an invocation that an operator killed. */
export const KILLED: Failure = failureOf(409, "killed");
/**
 * Failure of an invocation that was cancelled before it started, or of a cancelled permit request.
 */
export const CANCELED: Failure = failureOf(409, "canceled");
/** Failure of a second `run` call on the same workflow key. */
export const WORKFLOW_ALREADY_INVOKED: Failure = failureOf(
  409,
  "the workflow method was already invoked",
);
/** Failure of attaching to something that does not exist. */
export const NOT_FOUND: Failure = failureOf(404, "not found");
/** Failure of a repeated call that has already run, but whose result is not stored. */
export const RESULT_LOST: Failure = failureOf(
  410,
  "the call has run once, but its result was lost between two nodes and is not stored",
);
/** Failure of completing a promise twice. */
export const PROMISE_ALREADY_COMPLETED: Failure = failureOf(409, "promise was already completed");

/** The outcome of an invocation, a call, a run or a promise. */
export type InvocationResult =
  | { readonly kind: "success"; readonly value: Uint8Array }
  | { readonly kind: "failure"; readonly failure: Failure };
