import { type KeyValueEngine, WriteBatch } from "#engine";
import type { PartitionStore } from "./partition-store.ts";

const ARENA_BYTES = 6 * 1024 * 1024;

/** A subset of a node's partitions: those for which `id % count === index`. */
export interface FlushGroup {
  readonly index: number;
  readonly count: number;
}

/**
 * Writes the changes of a node's partitions, several partitions per batch. Only one write is in
 * flight at a time, and later changes wait for the next.
 */
export class StoreFlusher {
  readonly #engine: KeyValueEngine;
  readonly #stores = new Set<PartitionStore>();
  /** The large rows of all batches are encoded here. Pages take memory only once they are used. */
  readonly #arena = new Uint8Array(ARENA_BYTES);
  #writing: Promise<void> | undefined;

  constructor(engine: KeyValueEngine) {
    this.#engine = engine;
  }

  add(store: PartitionStore): void {
    this.#stores.add(store);
  }

  /** Removes a store and discards its unwritten changes. Resolves when no write is in flight. */
  async remove(store: PartitionStore): Promise<void> {
    this.#stores.delete(store);
    while (this.#writing !== undefined) await this.#writing;
  }

  /** True while the engine waits for disk space. */
  get isBlocked(): boolean {
    return this.#engine.isFull === true;
  }

  /** Unwritten rows of all partitions. */
  get dirtyCount(): number {
    let count = 0;
    for (const store of this.#stores) count += store.dirtyCount;
    return count;
  }

  /** Records that are applied and not written, over all partitions. */
  get unwrittenRecords(): number {
    let count = 0;
    for (const store of this.#stores) count += store.appliedIndex - store.writtenIndex;
    return count;
  }

  /**
   * Writes everything that was changed before the call, in all partitions or in those of a group.
   * Resolves with the number of rows. Rejects with the engine's error; the process must then stop,
   * since what was collected is only in the log.
   */
  async flush(group?: FlushGroup): Promise<number> {
    while (this.#writing !== undefined) await this.#writing;
    const dirty: PartitionStore[] = [];
    for (const store of this.#stores) {
      // Trim all stores, since partitions share the cache budgets and idle ones would never trim.
      store.trim();
      const isSelected = group === undefined || store.partitionId % group.count === group.index;
      if (isSelected && store.dirtyCount > 0) dirty.push(store);
    }
    if (dirty.length === 0) return 0;
    const batch = new WriteBatch(this.#arena);
    for (const store of dirty) store.collect(batch);
    this.#writing = this.#write(batch, dirty);
    await this.#writing;
    return batch.count;
  }

  async #write(batch: WriteBatch, stores: readonly PartitionStore[]): Promise<void> {
    try {
      await this.#engine.write(batch);
      for (const store of stores) store.flushed();
    } finally {
      this.#writing = undefined;
    }
  }
}
