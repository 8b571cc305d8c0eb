import { Semaphore } from "#async/semaphore";
import { sleep, withTimeout } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";

/** Two steps run at a time, so that one can compute while the other waits for a disk. */
const STEPS_MAX = 2;
/** Background work leaves the event loop idle for this share of the time. */
const IDLE_SHARE = 0.25;
/**
 * If calls leave less than that, the work still advances: a rest takes at most `factor` times as
 * long as its step, and at most `msMax`.
 */
const REST = { factor: 5, msMax: 200 };
/**
 * Longest time that one background step keeps the steps of other partitions waiting, for example
 * when its own partition cannot commit.
 */
const STEP_MS_MAX = 1_000;

/**
 * Runs the background work of a node's leaders in short steps, in the time that calls leave idle.
 * After a step, it rests until the event loop has had its share of idle time since the step began.
 */
export class BackgroundThrottle {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #turns = new Semaphore(STEPS_MAX);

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
    const [startedAtMs, startIdleMs] = [this.#clock.monotonicMs(), this.#idleMs()];
    const work = step();
    const rest = async (): Promise<void> => {
      const tookMs = this.#clock.monotonicMs() - startedAtMs;
      const totalMsMax = tookMs + Math.min(REST.factor * tookMs, REST.msMax);
      while (!signal.aborted) {
        const totalMs = this.#clock.monotonicMs() - startedAtMs;
        const lackingMs = IDLE_SHARE * totalMs - (this.#idleMs() - startIdleMs);
        const restMs = Math.floor(Math.min(lackingMs / (1 - IDLE_SHARE), totalMsMax - totalMs));
        if (restMs <= 0) break;
        await sleep(this.#scheduler, restMs, signal);
      }
      release();
    };
    void withTimeout(this.#scheduler, STEP_MS_MAX, work, signal).then(rest, rest);
    return await work;
  }

  #idleMs(): number {
    return this.#clock.idleMs?.() ?? this.#clock.monotonicMs();
  }
}
