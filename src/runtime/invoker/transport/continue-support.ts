import type { IncomingMessage } from "node:http";

/** If a peer seems to fail on the `Expect` header, the header is omitted for this long. */
const PAUSE_MS = 600_000;
export const EXPECTATION_FAILED = 417;
/**
 * Matches the `Server` header of application servers, as opposed to proxies. Node.js and Go send no
 * such header.
 */
const HANDLER_SERVER = /^(hypercorn|uvicorn|daphne|granian|jetty)/i;

/**
 * Decides whether requests to one deployment may carry `Expect: 100-continue`.
 *
 * The header is omitted while responses show a proxy. Proxies such as nginx confirm receipt
 * themselves, even while the handlers are stalled, and those handlers would later all start
 * together.
 *
 * Other proxies reject the header, not always with 417. So until a request with it has succeeded,
 * any error status turns it off for a while. If the next request fails without the header too, it
 * is turned on again.
 */
export class ExpectContinueSupport {
  #hasWorked = false;
  #isBehindProxy = false;
  /**
   * The `Expect` header is omitted until this monotonic time. An error response sets it to
   * infinity, until a request without the header shows whether the header was the cause.
   */
  #pausedUntilMs = 0;

  mayExpect(nowMs: number): boolean {
    return !this.#isBehindProxy && nowMs >= this.#pausedUntilMs;
  }

  noteResponse(hasExpected: boolean, response: IncomingMessage, nowMs: number): void {
    const { statusCode: status = 0, headers } = response;
    const { via, server } = headers;
    this.#isBehindProxy = via !== undefined || (!!server && !HANDLER_SERVER.test(`${server}`));
    const isError = status >= 400;
    if (!hasExpected) {
      if (this.#pausedUntilMs === Infinity) this.#pausedUntilMs = isError ? 0 : nowMs + PAUSE_MS;
    } else if (!isError) {
      this.#hasWorked = true;
    } else if (!this.#hasWorked || status === EXPECTATION_FAILED) {
      this.#pausedUntilMs = Infinity;
    }
  }
}
