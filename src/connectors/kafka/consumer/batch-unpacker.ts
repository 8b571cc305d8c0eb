import { Semaphore } from "#async/semaphore";
import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { type BatchReader, RECORD_SLICE_BYTES, type RecordSlice } from "../client/batch-reader.ts";

/**
 * Memory limit for decompressed records that are still being processed. Above it, no further batch
 * is decompressed.
 */
const USED_BYTES_MAX = 16 * 1024 * 1024;

/** Decompresses the batches of all partitions of a reader one at a time, within a memory limit. */
export class BatchUnpacker {
  readonly #scheduler: Scheduler;
  #usedBytes = 0;
  /** Bytes read since the last yield to the event loop. */
  #busyBytes = 0;
  readonly #turns = new Semaphore();
  #onMemoryFreed = (): void => undefined;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /**
   * Yields the slices of a fetch. A slice counts as in use until the caller requests the next one.
   *
   * @throws UnreadableBatchError
   */
  async *slices(batches: BatchReader): AsyncGenerator<RecordSlice> {
    while (!batches.isDone) {
      const first = await this.#turns.run(() => this.#open(batches));
      try {
        yield first;
        // Read the rest of this batch without the semaphore. The batch is already decompressed and
        // counted against the memory limit, and only finishing it frees that memory.
        while (batches.isInBatch) yield await this.#read(batches);
      } finally {
        this.#usedBytes -= first.bytes;
        this.#onMemoryFreed();
      }
    }
  }

  async #open(batches: BatchReader): Promise<RecordSlice> {
    while (this.#usedBytes > USED_BYTES_MAX) {
      await new Promise<void>((resolve) => {
        this.#onMemoryFreed = resolve;
      });
    }
    const slice = await this.#read(batches);
    this.#usedBytes += slice.bytes;
    return slice;
  }

  async #read(batches: BatchReader): Promise<RecordSlice> {
    if (this.#busyBytes >= RECORD_SLICE_BYTES) {
      await sleep(this.#scheduler, 0);
      this.#busyBytes = 0;
    }
    // Charge a full slice to `#busyBytes` now and correct it after the read, so that a read that
    // throws also counts toward the next yield to the event loop.
    this.#busyBytes += RECORD_SLICE_BYTES;
    const slice = await batches.next();
    this.#busyBytes += slice.bytes - RECORD_SLICE_BYTES;
    return slice;
  }
}
