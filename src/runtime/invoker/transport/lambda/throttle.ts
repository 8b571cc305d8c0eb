import type { ScheduledCall, Scheduler } from "#base/clock";
import { HTTP1_CONNECTIONS_MAX } from "../http1-transport.ts";

const FIRST_PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;
/** Factor by which the concurrency limit grows after each pause. */
const GROWTH = 1.25;

/** A call that waits for its turn. */
type Waiter = PromiseWithResolvers<void>;

/**
 * Limits the concurrent calls of a function to what Lambda accepts, which only its refusals reveal.
 *
 * After a refusal, the limit drops to the number of calls that were running, and further calls
 * queue. After each pause the limit grows a little. Pauses double while Lambda finishes no call.
 * Once the queue is empty, only the number of connections limits calls, since a call that waited
 * for a connection would use up its timeout there.
 */
export class LambdaThrottle {
  readonly #scheduler: Scheduler;
  readonly #jitter: () => number;
  /** Queued calls that Lambda has throttled before. They start before new calls. */
  readonly #refused = new Set<Waiter>();
  readonly #fresh = new Set<Waiter>();
  #running = 0;
  #limit = Infinity;
  #pauseMs = FIRST_PAUSE_MS;
  #pause: ScheduledCall | undefined;
  #wasRefused = false;
  /** Number of calls that have ended without a refusal. */
  finishedCount = 0;

  /** @param jitter returns random numbers from 0 to 1, so that nodes do not retry in lockstep */
  constructor(scheduler: Scheduler, jitter: () => number) {
    this.#scheduler = scheduler;
    this.#jitter = jitter;
  }

  get waiting(): number {
    return this.#refused.size + this.#fresh.size;
  }

  /** Resolves when the call may start; the caller must `leave` afterwards. */
  enter(signal: AbortSignal, wasRefused: boolean): Promise<void> {
    if (signal.aborted) return Promise.reject(signal.reason);
    const waiter = Promise.withResolvers<void>();
    const queue = wasRefused ? this.#refused : this.#fresh;
    queue.add(waiter);
    this.#admit();
    if (!queue.has(waiter)) return waiter.promise;
    const withdraw = () => {
      if (queue.delete(waiter)) waiter.reject(signal.reason);
    };
    signal.addEventListener("abort", withdraw);
    return waiter.promise.finally(() => signal.removeEventListener("abort", withdraw));
  }

  leave(isRefused: boolean): void {
    this.#running--;
    if (isRefused) {
      this.#limit = Math.min(this.#limit, this.#running);
      this.#wasRefused = true;
      if (this.#pause === undefined) this.#wait();
    } else {
      this.finishedCount++;
      this.#pauseMs = FIRST_PAUSE_MS;
      this.#admit();
    }
  }

  /**
   * Fails all queued calls with the error of a call that was throttled too often, unless some call
   * is still running.
   */
  giveUp(error: Error): void {
    if (this.#running > 0) return;
    for (const queue of [this.#refused, this.#fresh]) {
      for (const waiter of queue) waiter.reject(error);
      queue.clear();
    }
  }

  close(): void {
    this.#pause?.cancel();
  }

  #admit(): void {
    for (const queue of [this.#refused, this.#fresh]) {
      for (const waiter of queue) {
        if (this.#running >= Math.min(this.#limit, HTTP1_CONNECTIONS_MAX)) return;
        queue.delete(waiter);
        this.#running++;
        waiter.resolve();
      }
    }
  }

  #wait(): void {
    const pauseMs = this.#pauseMs * (0.5 + this.#jitter() / 2);
    this.#pause = this.#scheduler.after(pauseMs, () => this.#tryMore());
  }

  #tryMore(): void {
    this.#pause = undefined;
    this.#pauseMs = this.#wasRefused ? Math.min(2 * this.#pauseMs, PAUSE_MS_MAX) : FIRST_PAUSE_MS;
    this.#wasRefused = false;
    this.#limit = this.waiting === 0 ? Infinity : Math.floor(this.#limit * GROWTH) + 1;
    this.#admit();
    if (this.#limit !== Infinity) this.#wait();
  }
}
