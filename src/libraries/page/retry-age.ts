import { isConnectError } from "#libraries/client/connect-error";
import { startStopwatch } from "#libraries/client/stopwatch";
import { StetError } from "./errors.ts";

const HEADER = "stet-retry-age";
const RETRY_TOO_LATE = 412;
/** Stet gives these statuses before it accepts a call. */
const UNACCEPTED = [401, 429];

/**
 * Tells Stet how long ago it may have accepted a call that is retried. Stet then refuses a retry
 * that could run the call again, because its retention may have passed.
 */
export class RetryAge {
  #ageMs = startStopwatch();
  #mayBeAccepted = false;

  beforeTry(headers: Headers): void {
    if (this.#mayBeAccepted) headers.set(HEADER, String(this.#ageMs()));
    else this.#ageMs = startStopwatch();
  }

  /** @throws StetError of the kind `unreachable` if Stet cannot tell whether the call has run */
  afterFailure({ kind, status, message, cause }: StetError): void {
    if (this.#mayBeAccepted && kind === "refused" && status === RETRY_TOO_LATE)
      throw new StetError("unreachable", message, { status });
    this.#mayBeAccepted ||= !UNACCEPTED.includes(status) && !isConnectError(cause);
  }
}
