/** Lets few steps run at a time, in the order in which they ask. */
export class Turns {
  readonly #waiting: (() => void)[] = [];
  readonly #atOnce: number;
  runningCount = 0;

  constructor(atOnce = 1) {
    this.#atOnce = atOnce;
  }

  /** How many wait for their turn. */
  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Begins at the earliest when the caller is done with what it does now. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    const end = await this.take();
    try {
      return await step();
    } finally {
      end();
    }
  }

  /**
   * Waits for a turn, and resolves with what ends it; more calls of that do nothing.
   *
   * @param signal gives the place in the line up: rejects with its reason
   */
  async take(signal?: AbortSignal): Promise<() => void> {
    if (this.runningCount < this.#atOnce) {
      this.runningCount++;
      await undefined;
    } else await this.#wait(signal);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      const next = this.#waiting.shift();
      if (next === undefined) this.runningCount--;
      else next();
    };
  }

  async #wait(signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push(resolve);
    const leave = (): void => {
      const index = this.#waiting.indexOf(resolve);
      if (index < 0) return;
      this.#waiting.splice(index, 1);
      reject(signal?.reason);
    };
    signal?.addEventListener("abort", leave);
    await promise.finally(() => signal?.removeEventListener("abort", leave));
  }
}
