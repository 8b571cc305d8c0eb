import { Semaphore } from "#async/semaphore";
import { sleep, withTimeout } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";

/** A step rests this many times as long as it has taken, up to a bound. */
const REST = { factor: 2, msMax: 200 };
/** A partition that commits nothing keeps the others waiting for this long. */
const STEP_MS_MAX = 1_000;

/** Lets the leaders of a node take turns at work that can wait, so that calls hardly notice it. */
export class BackgroundPace {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #turns = new Semaphore();

  constructor({ clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler }) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** Resolves as the step does. The signal ends only the wait for a turn, with a rejection. */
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
