import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { KeyValueEngine } from "#engine";
import {
  countPausedInvocations,
  countRetainedInvocations,
  countRetries,
  type PartitionStore,
} from "#runtime/partition-store/index";

export interface RetainedCounterOptions {
  readonly engine: KeyValueEngine;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
}

/**
 * The pause after each thousand counted rows. Those take 5 ms, so counting uses a fifth of a core.
 */
const PAUSE_MS = 20;

/**
 * Counts the invocations that were retained, paused or queued for a retry when each store of this
 * node was opened. It works in the background. The stores track later changes themselves.
 */
export class RetainedCounter {
  readonly #options: RetainedCounterOptions;
  #last: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: RetainedCounterOptions) {
    this.#options = options;
  }

  /**
   * Starts counting. Call it when the store is opened, before any write. A failed count is logged,
   * not thrown.
   */
  count(store: PartitionStore): void {
    if (this.#isClosed) return;
    const { engine, logger } = this.#options;
    const { partitionId } = store;
    const snapshot = engine.snapshot();
    // A leader waits for this count, so it does not queue behind the others.
    const { retries } = store.invocations;
    const counted = countRetries(snapshot, partitionId, () => this.#pause(0)).then(
      (counts) => retries.begin(counts),
      (error: unknown) => retries.fail(error),
    );
    this.#last = Promise.all([this.#last, counted])
      .then(() => countRetainedInvocations(snapshot, partitionId, () => this.#pause()))
      .then((count) => store.invocations.retained.begin(count))
      .then(() => countPausedInvocations(snapshot, partitionId, () => this.#pause()))
      .then(({ count, byPolicy }) => {
        store.invocations.paused.begin(count);
        store.invocations.journals.policyPauses.begin(byPolicy);
      })
      .catch((error: unknown) => {
        if (this.#isClosed) return;
        logger.warn("Could not count retained invocations", { partition: partitionId, error });
      })
      .finally(() => snapshot.release());
  }

  /** Aborts counting, and resolves when the engine is no longer being read. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#last;
  }

  #pause(delayMs = PAUSE_MS): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error("The node stops"));
    return sleep(this.#options.scheduler, delayMs);
  }
}
