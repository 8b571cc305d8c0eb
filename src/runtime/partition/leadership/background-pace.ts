import { Semaphore } from "#async/semaphore";
import { sleep, withTimeout } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";

/** After a step, the next step waits `factor` times its duration, at most `msMax`. */
const REST = { factor: 2, msMax: 200 };
/**
 * Longest time that one background step keeps the steps of other partitions waiting, for example
 * when its own partition cannot commit.
 */
const STEP_MS_MAX = 1_000;

/**
 * Runs the background work of a node's leaders one step at a time, with pauses, so that it barely
 * slows down calls.
 */
export class BackgroundThrottle {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #turns = new Semaphore();

  constructor({ clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler }) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /**
   * Runs a step when its turn comes, and returns its result. The signal aborts only the wait for
   * the turn, which then rejects.
   */
  async run<T>(step: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const release = await this.#turns.acquire(signal);
    const startedAtMs = this.#clock.monotonicMs();
    const work = step();
    const rest = async (): Promise<void> => {
      const tookMs = this.#clock.monotonicMs() - startedAtMs;
      const restMs = Math.floor(Math.min(REST.factor * tookMs, REST.msMax));
      if (restMs > 0) await sleep(this.#scheduler, restMs, signal);
      release();
    };
    void withTimeout(this.#scheduler, STEP_MS_MAX, work, signal).then(rest, rest);
    return await work;
  }
}
