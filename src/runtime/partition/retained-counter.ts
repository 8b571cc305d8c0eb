import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import { hasCode } from "#core/errors/index";
import type { KeyValueEngine, KeyValueReader } from "#engine";
import {
  countPausedInvocations,
  countRetainedInvocations,
  countRetries,
  PacedReader,
  type PartitionStore,
} from "#runtime/partition-store/index";
import type { ScanBudget, ScanProblem } from "./scan-budget.ts";

export interface RetainedCounterOptions {
  readonly engine: KeyValueEngine;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly scans: ScanBudget;
}

type Count = "retained-count" | "paused-count";

/**
 * Counts the invocations that were retained, paused or queued for a retry when each store of this
 * node was opened. It works in the background. The stores track later changes themselves.
 */
export class RetainedCounter {
  readonly #options: RetainedCounterOptions;
  #last: Promise<unknown> = Promise.resolve();
  /** Each kind of count goes through the stores one at a time. */
  readonly #queues = new Map<Count, Promise<void>>();
  readonly #problems = new WeakMap<PartitionStore, readonly ScanProblem[]>();
  #isClosed = false;

  constructor(options: RetainedCounterOptions) {
    this.#options = options;
  }

  /**
   * Starts counting. Call it when the store is opened, before any write. A failed count is a
   * problem of the store, and is not thrown.
   */
  count(store: PartitionStore): void {
    if (this.#isClosed) return;
    const { partitionId, invocations } = store;
    const snapshot = this.#options.engine.snapshot();
    // A leader waits for this count, so it neither queues nor rests.
    const retries = countRetries(snapshot, partitionId, () => this.#yield()).then(
      (counts) => invocations.retries.begin(counts),
      (error: unknown) => invocations.retries.fail(error),
    );
    const retained = this.#enqueue("retained-count", { store, snapshot }, async (reader) => {
      invocations.retained.begin(await countRetainedInvocations(reader, partitionId));
    });
    const paused = this.#enqueue("paused-count", { store, snapshot }, async (reader) => {
      const { count, byPolicy } = await countPausedInvocations(reader, partitionId);
      invocations.paused.begin(count);
      invocations.journals.policyPauses.begin(byPolicy);
    });
    const all = Promise.all([retries, retained, paused]).finally(() => snapshot.release());
    this.#last = this.#last.then(() => all);
  }

  problemsOf(store: PartitionStore): readonly ScanProblem[] {
    return this.#problems.get(store) ?? [];
  }

  /** Resolves when the engine is no longer being read. Close the budget first. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#last;
  }

  #enqueue(
    scan: Count,
    { store, snapshot }: { readonly store: PartitionStore; readonly snapshot: KeyValueReader },
    count: (reader: KeyValueReader) => Promise<void>,
  ): Promise<void> {
    const { scans, logger } = this.#options;
    const pace = scans.paceOf(scan);
    const reader = new PacedReader(snapshot, (bytes) => {
      // The count of a replica that has left ends here, and frees its snapshot.
      store.reader.requireOpen();
      return pace(bytes);
    });
    const counted = (this.#queues.get(scan) ?? Promise.resolve())
      .then(() => count(reader))
      .then(() => scans.noteRound(scan))
      .catch((error: unknown) => {
        if (this.#isClosed || hasCode(error, "PARTITION_NOT_LEADER")) return;
        const { partitionId: partition } = store;
        logger.warn("Could not count retained invocations", { partition, error });
        const problem = { scan, partition, reason: errorMessage(error) };
        this.#problems.set(store, [...this.problemsOf(store), problem]);
      });
    this.#queues.set(scan, counted);
    return counted;
  }

  #yield(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error("The node stops"));
    return sleep(this.#options.scheduler, 0);
  }
}
