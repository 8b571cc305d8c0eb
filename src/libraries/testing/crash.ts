import type { Fate, HandlerMessage, TimeControl } from "./api.ts";
import { ResponseGate } from "./response-gate.ts";

/**
 * A point at which to interrupt a handler: one of its messages, as recorded in a run without
 * faults.
 */
export interface CrashPoint {
  readonly text: string;
  /**
   * The occurrence of the message `text` to lose, counted from 1. An index among all messages would
   * vary from run to run, since handlers run concurrently.
   */
  readonly count: number;
  /**
   * The number of requests that the test had sent before the handler's message. `afterMs` is the
   * time from the last request to the message.
   */
  readonly requests: number;
  readonly afterMs: number;
}

/**
 * The test's responses are held back for at most twice `CrashPoint.afterMs` plus this margin. The
 * time is counted in timer ticks, so that a stalled process does not use it up.
 */
const SPARE_MS = 1_000;
const TICK_MS = 20;

/**
 * Interrupts a handler once during one run of a test scenario.
 *
 * The test must not finish before the interrupted step has run again, or it could miss a duplicate
 * side effect, such as a second charge. So the response to the test's request that leads to the
 * interruption is held until the retried handler has passed that point again.
 */
export class CrashInjector {
  readonly gate = new ResponseGate((count) => this.#onRequest(count));
  readonly #point: CrashPoint;
  readonly #inVain: Set<number>;
  #count = 0;
  #isOver = false;
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param inVain the sequence numbers of the test's requests whose responses must not be held
   *   back:
   *   holding them timed out in an earlier run, because the handler was waiting for the test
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
    // Also release the held responses if the handler fails after the interruption, since it may
    // never reach the crash point again.
    if (this.#isOver || (failure !== undefined && this.#count === count)) this.release();
    return "arrives";
  }

  /**
   * Checks that a passed test scenario did not end before the interrupted step ran again.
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
