import type { ExpiryQueueEntry } from "#core/state-machine/objects/catalogue";

const PAGE = 256;
const NEVER = Number.POSITIVE_INFINITY;

/** An expiry queue in the store. */
export interface StoredExpiryQueue {
  /** Makes everything that was applied before the call visible to `read`. */
  flush(): Promise<void>;
  read(after: ExpiryQueueEntry, limit: number): Promise<ExpiryQueueEntry[]>;
}

/**
 * Caches the front of one service's expiry queue. All times are the timestamps of queue entries.
 */
export class ExpiryQueueCache {
  /**
   * The read cursor in the expiry queue: `take` has returned all entries up to and including this
   * one.
   */
  #after: ExpiryQueueEntry = { timeMs: 0, instance: "" };
  #page: ExpiryQueueEntry[] = [];
  /** Lower bound on the time of any entry that is not in `#page`. */
  #unknownFromMs = 0;
  /** Lower bound on the time of any entry that a read may miss without a flush. */
  #unflushedFromMs = 0;

  /** A lower bound on the time of the first entry. */
  get firstMs(): number {
    return Math.min(this.#page[0]?.timeMs ?? NEVER, this.#unknownFromMs);
  }

  /**
   * Registers that a log record has queued an entry with this time. Drops the cached entries from
   * that time on, so that they are read again.
   */
  note(timeMs: number): void {
    if (timeMs <= this.#after.timeMs) this.#after = { timeMs, instance: "" };
    this.#unknownFromMs = Math.min(this.#unknownFromMs, timeMs);
    this.#unflushedFromMs = Math.min(this.#unflushedFromMs, timeMs);
    if (timeMs <= (this.#page.at(-1)?.timeMs ?? -1)) {
      this.#page = this.#page.filter((each) => each.timeMs < timeMs);
    }
  }

  /** Removes and returns the first entries up to a time. */
  async take(
    { upToMs, countMax }: { readonly upToMs: number; readonly countMax: number },
    queue: StoredExpiryQueue,
  ): Promise<readonly ExpiryQueueEntry[]> {
    if (this.#page.length === 0 && this.#unknownFromMs <= upToMs) {
      // A flush encodes the rows of all partitions at once, which delays calls. So it is left out
      // unless an entry that is due may need it.
      const flushes = this.#unflushedFromMs <= upToMs;
      if (flushes) this.#unflushedFromMs = NEVER;
      this.#unknownFromMs = this.#unflushedFromMs;
      if (flushes) await queue.flush();
      const page = await queue.read(this.#after, PAGE);
      // Entries added during the read may be missing from the page, so keep only earlier entries.
      this.#page = page.filter(({ timeMs }) => timeMs < this.#unknownFromMs);
      const endMs = page.length < PAGE ? NEVER : (page.at(-1)?.timeMs ?? NEVER);
      this.#unknownFromMs = Math.min(this.#unknownFromMs, endMs);
    }
    const dueCount = this.#page.findLastIndex(({ timeMs }) => timeMs <= upToMs) + 1;
    const taken = this.#page.splice(0, Math.min(dueCount, countMax));
    this.#after = taken.at(-1) ?? this.#after;
    return taken;
  }
}
