import type { Fate, HandlerMessage, TimeControl } from "./api.ts";
import { ResponseGate } from "./response-gate.ts";

/**
 * A point at which to interrupt a handler: one of its messages, as recorded in a run without
 * faults.
 */
export interface CrashPoint {
  readonly text: string;
  /**
   * The occurrence of this text, from 1. A global position would vary, since handlers run
   * concurrently.
   */
  readonly count: number;
  /**
   * The number of requests that the test had sent by then. `afterMs` is the time since the last
   * one.
   */
  readonly requests: number;
  readonly afterMs: number;
}

/**
 * Responses are held for twice the message's original delay, plus this margin. The time is counted
 * in ticks, so a stalled process does not use it up.
 */
const SPARE_MS = 1_000;
const TICK_MS = 20;

/**
 * Injects one interruption into one run of a scenario.
 *
 * A test that polls a mock could see the first of two charges, and pass before the second. So the
 * response to the request that leads to the interruption is held until the retried handler has
 * passed that point again.
 */
export class Crash {
  readonly gate = new ResponseGate((count) => this.#onRequest(count));
  readonly #point: CrashPoint;
  readonly #inVain: Set<number>;
  #count = 0;
  #isOver = false;
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param inVain the numbers of requests whose responses must not be held: that timed out in an
   *   earlier run, since the handler waits for the test
   */
  constructor(point: CrashPoint, inVain: Set<number>) {
    this.#point = point;
    this.#inVain = inVain;
  }

  decide({ isStep, text, failure }: HandlerMessage): Fate {
    const { count } = this.#point;
    const isSame = isStep && text === this.#point.text;
    if (isSame && ++this.#count === count) return "is-lost";
    if (this.#count > count) this.#isOver = true;
    // A handler that fails after the interruption may never pass that point again.
    if (this.#isOver || (failure !== undefined && this.#count === count)) this.release();
    return "arrives";
  }

  /**
   * Checks that the scenario has seen the repeated step. Call it after the scenario has passed.
   *
   * @throws Error if the scenario could not be kept waiting, and ended before the step ran again
   */
  async checkSeen(time: TimeControl): Promise<void> {
    const { text, requests } = this.#point;
    this.release();
    if (this.#isOver || !this.#inVain.has(requests) || !/^the result of (the|a) step/.test(text)) {
      return;
    }
    await time.settle();
    if (!this.#isOver) return;
    throw new Error(
      "The test ended before the step had run again, so it cannot tell whether that does harm. " +
        "Call `await server.time.settle()` before its checks",
    );
  }

  release(): void {
    clearInterval(this.#timer);
    this.gate.release();
  }

  #onRequest(count: number): void {
    const { requests, afterMs } = this.#point;
    if (count !== requests || this.#isOver || this.#inVain.has(requests)) return;
    this.gate.hold();
    let leftMs = 2 * afterMs + SPARE_MS;
    this.#timer = setInterval(() => {
      if (this.gate.isHolding) leftMs -= TICK_MS;
      if (leftMs > 0) return;
      this.#inVain.add(requests);
      this.release();
    }, TICK_MS).unref();
  }
}
