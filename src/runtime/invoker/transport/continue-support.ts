import type { IncomingMessage } from "node:http";

/** If a peer seems to fail on the `Expect` header, the header is omitted for this long. */
const PAUSE_MS = 600_000;
export const EXPECTATION_FAILED = 417;
/**
 * `Server` headers of servers that run handlers in their own process. Node.js and Go send no such
 * header.
 */
const HANDLER_SERVER = /^(hypercorn|uvicorn|daphne|granian|jetty)/i;

/**
 * Decides whether requests to one deployment may carry `Expect: 100-continue`.
 *
 * Servers honour or ignore that header. Proxies such as nginx respond to it themselves, even while
 * the handlers are stalled, and those handlers would later all start together. So the transport
 * omits the header while responses show a proxy.
 *
 * Other proxies reject it, not always with 417. So until one such request has succeeded, any error
 * status pauses the header. If the next request also fails without it, the pause ends.
 */
export class ExpectContinueSupport {
  #hasWorked = false;
  #isBehindProxy = false;
  /**
   * The `Expect` header is omitted until this monotonic time. After an error, it is infinite until
   * a request without the header gets a response.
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
