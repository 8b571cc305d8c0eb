/** A peer that seems to fail on the header gets none for this long. */
const PAUSE_MS = 600_000;
export const EXPECTATION_FAILED = 417;

/**
 * Decides whether requests to one deployment may carry `Expect: 100-continue`.
 *
 * Servers answer or ignore that header, but some proxies refuse it, and not all of them with 417.
 * So until one such request has succeeded, any error status makes the transport leave the header
 * out. If the next request fails without it too, the header was not at fault.
 */
export class ContinueSupport {
  #hasWorked = false;
  /** In monotonic time; infinite until a request without the header has its response. */
  #pausedUntilMs = 0;

  mayExpect(nowMs: number): boolean {
    return nowMs >= this.#pausedUntilMs;
  }

  noteResponse(hasExpected: boolean, status: number, nowMs: number): void {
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
