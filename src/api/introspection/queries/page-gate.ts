import { Semaphore } from "#async/semaphore";

/**
 * The longest that one page read keeps the other queries' reads waiting. A slower read is not busy
 * on the event loop but waiting for something else, so the next read may start.
 */
const TURN_MS_MAX = 100;

/**
 * Lets only one page be read at a time across all queries, first come, first served.
 *
 * Reading and sending a page runs on the event loop that serves the partitions. Pages of several
 * queries that follow each other without a gap would hold up every invocation for as many pages.
 * With the gate, several queries delay invocations no more than one query does.
 */
export class PageReadGate {
  readonly #turnMsMax: number;
  readonly #turns = new Semaphore();

  constructor(turnMsMax: number = TURN_MS_MAX) {
    this.#turnMsMax = turnMsMax;
  }

  /** Runs a page read after the earlier reads have passed the gate. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    const end = await this.#turns.acquire();
    const timer = setTimeout(end, this.#turnMsMax);
    try {
      return await step();
    } finally {
      clearTimeout(timer);
      // Let the event loop handle pending I/O before the next page is read.
      setImmediate(end);
    }
  }
}
