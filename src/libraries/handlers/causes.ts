/** Puts the causes of an error into its message and stack, which are all that Stet records. */

const CAUSES_MAX = 5;
const CAUSE_CHARACTERS_MAX = 1_000;

/**
 * Changes the error itself, since the SDK's hooks and `asTerminalError` may test its class. A cause
 * whose text is in the message already is left out, so a second call adds nothing.
 */
export function withCauses<T>(error: T): T {
  // The SDK's core breaks on a stack that is no text, as one from a provider's JSON may be.
  if (typeof (Object(error).stack ?? "") !== "string") Reflect.set(Object(error), "stack", "");
  if (!(error instanceof Error)) return error;
  let cause = causeOf(error);
  for (let depth = 0; cause !== undefined && depth < CAUSES_MAX; depth++) {
    const { name, message = cause, stack } = Object(cause);
    const text = typeof message === "string" ? message.slice(0, CAUSE_CHARACTERS_MAX) : "";
    const line = name === undefined ? text : `${name}: ${text}`;
    if (!`${error.message}`.includes(text)) {
      // A frozen error stays as it is.
      Reflect.set(error, "stack", `${error.stack}\nCaused by: ${stack ?? line}`);
      Reflect.set(error, "message", `${error.message}\nCaused by: ${line}`);
    }
    cause = causeOf(cause);
  }
  return error;
}

/** A connection to a name with several addresses fails with an `AggregateError` without a text. */
function causeOf(error: unknown): unknown {
  return Object(error).cause ?? (error instanceof AggregateError ? error.errors[0] : undefined);
}
