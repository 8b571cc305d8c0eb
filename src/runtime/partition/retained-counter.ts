import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { KeyValueEngine } from "#engine";
import { countPaused, countRetained, type PartitionStore } from "#runtime/partition-store/index";

export interface RetainedCounterOptions {
  readonly engine: KeyValueEngine;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
}

/** Pause after a thousand rows, which take 5 ms: keeps counting at a fifth of a core. */
const PAUSE_MS = 20;

/**
 * Counts in the background, one partition at a time, which invocations were kept or paused when the
 * stores of a node were opened. The stores follow what comes then.
 */
export class RetainedCounter {
  readonly #options: RetainedCounterOptions;
  #last: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: RetainedCounterOptions) {
    this.#options = options;
  }

  /** Call when the store is opened, before it is written to. Never throws for want of a count. */
  count(store: PartitionStore): void {
    if (this.#isClosed) return;
    const { engine, logger } = this.#options;
    const { partitionId } = store;
    const snapshot = engine.snapshot();
    this.#last = this.#last
      .then(() => countRetained(snapshot, partitionId, () => this.#pause()))
      .then((count) => store.invocations.retained.begin(count))
      .then(() => countPaused(snapshot, partitionId, () => this.#pause()))
      .then((count) => store.invocations.paused.begin(count))
      .catch((error: unknown) => {
        if (this.#isClosed) return;
        logger.warn("No count of retained invocations", { partition: partitionId, error });
      })
      .finally(() => snapshot.release());
  }

  /** Breaks off what is under way; resolves when the engine is not read any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#last;
  }

  #pause(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error("The node stops"));
    return sleep(this.#options.scheduler, PAUSE_MS);
  }
}
