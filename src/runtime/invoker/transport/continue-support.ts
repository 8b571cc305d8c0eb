import type { IncomingMessage } from "node:http";

/** A peer that seems to fail on the header gets none for this long. */
const PAUSE_MS = 600_000;
export const EXPECTATION_FAILED = 417;
/** These servers run handlers in their own process. Those of Node.js and Go send no name. */
const HANDLER_SERVER = /^(hypercorn|uvicorn|daphne|granian|jetty)/i;

/**
 * Decides whether requests to one deployment may carry `Expect: 100-continue`.
 *
 * Servers answer or ignore that header. Proxies such as nginx answer it themselves, also while the
 * handlers stand still, which would later start all at once. So the transport leaves it out while
 * responses show a proxy.
 *
 * Other proxies refuse it, and not all of them with 417. So until one such request has succeeded,
 * any error status pauses the header. If the next request fails without it too, the pause ends.
 */
export class ContinueSupport {
  #hasWorked = false;
  #isBehindProxy = false;
  /** In monotonic time; infinite until a request without the header has its response. */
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
