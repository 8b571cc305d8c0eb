import { isConnectError } from "#libraries/client/connect-error";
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
  #wallMs = 0;
  #steadyMs = 0;
  #mayBeAccepted = false;

  beforeTry(headers: Headers): void {
    if (this.#mayBeAccepted) {
      // The wall clock can be set back, and the steady one stands still while a device sleeps.
      const ageMs = Math.max(Date.now() - this.#wallMs, performance.now() - this.#steadyMs);
      headers.set(HEADER, String(Math.ceil(ageMs)));
    } else [this.#wallMs, this.#steadyMs] = [Date.now(), performance.now()];
  }

  /** @throws StetError of the kind `unreachable` if Stet cannot tell whether the call has run */
  afterFailure({ kind, status, message, cause }: StetError): void {
    if (this.#mayBeAccepted && kind === "refused" && status === RETRY_TOO_LATE)
      throw new StetError("unreachable", message, { status });
    this.#mayBeAccepted ||= !UNACCEPTED.includes(status) && !isConnectError(cause);
  }
}
