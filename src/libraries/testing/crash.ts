import { AnswerGate } from "./answer-gate.ts";
import type { Fate, HandlerMessage, TimeControl } from "./api.ts";

/** A message of a handler, as it came when nothing was interrupted. */
export interface Moment {
  readonly text: string;
  /** Its number among those of this text, from 1: handlers that run together keep no order. */
  readonly count: number;
  /** How often the test had turned to the server by then, and how long before for the last time. */
  readonly requests: number;
  readonly afterMs: number;
}

/** Answers wait this much longer than the message took, in steps that a stall does not shorten. */
const SPARE_MS = 1_000;
const TICK_MS = 20;

/**
 * One interruption in one run of a scenario.
 *
 * A test that polls a mock would see the first of two charges, and pass. So the answer to the
 * request that leads to the interruption waits until the handler has got as far again.
 */
export class Crash {
  readonly gate = new AnswerGate((count) => this.#onRequest(count));
  readonly #moment: Moment;
  readonly #inVain: Set<number>;
  #count = 0;
  #isOver = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param inVain requests whose answers were held in vain: the handler waits for the test */
  constructor(moment: Moment, inVain: Set<number>) {
    this.#moment = moment;
    this.#inVain = inVain;
  }

  decide({ isStep, text, failure }: HandlerMessage): Fate {
    const { count } = this.#moment;
    const isSame = isStep && text === this.#moment.text;
    if (isSame && ++this.#count === count) return "is-lost";
    if (this.#count > count) this.#isOver = true;
    // A handler that fails instead may never get as far.
    if (this.#isOver || (failure !== undefined && this.#count === count)) this.release();
    return "arrives";
  }

  /**
   * To be called when the scenario has passed.
   *
   * @throws Error if it could not be kept waiting, and has ended before a step ran again
   */
  async checkSeen(time: TimeControl): Promise<void> {
    const { text, requests } = this.#moment;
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
    const { requests, afterMs } = this.#moment;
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
