import { assert } from "#base/assert";
import type { Entry } from "#raft";

/** Approximate memory that an entry takes in addition to its payload. */
const ENTRY_OVERHEAD_BYTES = 64;
/** The array is compacted only once at least this many slots at its front are empty. */
const TRIM_SLOTS_MIN = 1024;
/**
 * Cached entries keep alive buffers that several Raft groups share. One group's cache counts as at
 * least this fraction of those buffers' size.
 */
const BUFFER_SHARE = 1 / 4;

/**
 * Caches the newest entries of one group. They are consecutive, and end with the last entry of its
 * log.
 */
export class EntryCache {
  /**
   * The cached entries, from `#head` on. Earlier slots are cleared, so that their entries can be
   * garbage collected.
   */
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  #bytes = 0;
  /** Bytes of the buffers that the entries keep alive. */
  #bufferBytes = 0;

  /** Approximate memory that the cache holds. */
  get bytes(): number {
    return Math.max(this.#bytes, this.#bufferBytes * BUFFER_SHARE);
  }

  get(index: number): Entry | undefined {
    const first = this.#entries[this.#head];
    if (first === undefined || index < first.index) return undefined;
    return this.#entries[this.#head + index - first.index];
  }

  push(entry: Entry): void {
    const newest = this.#entries.at(-1);
    assert(
      this.#head === this.#entries.length || newest?.index === entry.index - 1,
      "cached entries are consecutive",
    );
    this.#entries.push(entry);
    this.#bufferBytes += bytesKeptBy(entry, newest);
    this.#bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
  }

  truncateFrom(index: number): void {
    while (this.#entries.length > this.#head) {
      const newest = this.#entries.at(-1) as Entry;
      if (newest.index < index) break;
      this.#entries.pop();
      this.#bufferBytes -= bytesKeptBy(newest, this.#entries.at(-1));
      this.#bytes -= newest.data.length + ENTRY_OVERHEAD_BYTES;
    }
  }

  /** Drops entries up to `index`, oldest first, while more than `bytesMax` are held. */
  shrink(index: number, bytesMax: number): void {
    while (this.bytes > bytesMax && this.#head < this.#entries.length) {
      const oldest = this.#entries[this.#head] as Entry;
      if (oldest.index > index) break;
      this.#bytes -= oldest.data.length + ENTRY_OVERHEAD_BYTES;
      this.#entries[this.#head++] = undefined;
      this.#bufferBytes -= bytesKeptBy(oldest, this.#entries[this.#head]);
    }
    if (this.#head === this.#entries.length) this.clear();
    else if (this.#head >= TRIM_SLOTS_MIN && this.#head * 2 >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.#bytes = 0;
    this.#bufferBytes = 0;
  }
}

function bytesKeptBy({ data: { buffer } }: Entry, neighbour: Entry | undefined): number {
  return buffer === neighbour?.data.buffer ? 0 : buffer.byteLength;
}
