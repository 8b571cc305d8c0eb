/** Limits on the number of concurrent requests. */
export interface RequestSlotLimits {
  readonly inAll: number;
  /**
   * Maximum concurrent requests of one client. Less than `inAll`, so that one client cannot take
   * all slots.
   */
  readonly perClient: number;
}

interface Waiter {
  readonly client: string;
  readonly enter: () => void;
}

/** Limits concurrent requests. A free slot goes to the waiting client that holds the fewest. */
export class RequestSlots {
  readonly #counts: RequestSlotLimits;
  readonly #running: string[] = [];
  readonly #waiting: Waiter[] = [];

  constructor(counts: RequestSlotLimits) {
    this.#counts = counts;
  }

  get runningCount(): number {
    return this.#running.length;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  countWaiting(client: string): number {
    return this.#waiting.filter((waiter) => waiter.client === client).length;
  }

  /** True if a request of this client would have to wait. */
  isFullFor(client: string): boolean {
    const { inAll, perClient } = this.#counts;
    return this.#running.length >= inAll || this.#countRunning(client) >= perClient;
  }

  /**
   * Waits for a slot, and resolves with an idempotent function that frees it.
   * @param signal aborting it removes the request from the queue, and rejects with its reason
   */
  async take(client: string, signal?: AbortSignal): Promise<() => void> {
    signal?.throwIfAborted();
    if (this.isFullFor(client)) await this.#wait(client, signal);
    else this.#running.push(client);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      this.#running.splice(this.#running.indexOf(client), 1);
      this.#letNextIn();
    };
  }

  async #wait(client: string, signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiter = { client, enter: resolve };
    this.#waiting.push(waiter);
    const leave = (): void => {
      if (this.#remove(waiter)) reject(signal?.reason);
    };
    signal?.addEventListener("abort", leave);
    await promise.finally(() => signal?.removeEventListener("abort", leave));
  }

  #letNextIn(): void {
    const [next] = this.#waiting
      .filter(({ client }) => !this.isFullFor(client))
      .sort((left, right) => this.#countRunning(left.client) - this.#countRunning(right.client));
    if (next === undefined) return;
    this.#remove(next);
    this.#running.push(next.client);
    next.enter();
  }

  #remove(waiter: Waiter): boolean {
    const index = this.#waiting.indexOf(waiter);
    if (index >= 0) this.#waiting.splice(index, 1);
    return index >= 0;
  }

  #countRunning(client: string): number {
    return this.#running.filter((each) => each === client).length;
  }
}
