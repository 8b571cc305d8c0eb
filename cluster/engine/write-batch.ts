/** The code of a put in `WriteBatch.kinds`. The codes of the other operations follow. */
export const BATCH_PUT = 0;
export const BATCH_DELETE = 1;
export const BATCH_DELETE_RANGE = 2;
const NO_ARENA = new Uint8Array(0);

/**
 * Builds one atomic write in flat arrays: operation `i` is (`kinds[i]`, `first[i]`, `second[i]`).
 *
 * Later operations override earlier ones. Keys and values are not copied, so do not modify them
 * until the write has completed.
 */
export class WriteBatch {
  readonly kinds: number[] = [];
  /** Each operation's key or, for a range deletion, the start of its range. */
  readonly first: Uint8Array[] = [];
  /**
   * Each operation's second argument: the value of a put, the end of a deleted range, or the key
   * again for a delete.
   */
  readonly second: Uint8Array[] = [];
  #bytes = 0;
  #arena: Uint8Array;

  /** @param arena memory for `allocate`, which the caller may reuse once the write has completed */
  constructor(arena: Uint8Array = NO_ARENA) {
    this.#arena = arena;
  }

  /** Returns memory for a large value of this batch. It may hold bytes of an earlier batch. */
  allocate(length: number): Uint8Array {
    if (length > this.#arena.length) return new Uint8Array(length);
    const bytes = this.#arena.subarray(0, length);
    this.#arena = this.#arena.subarray(length);
    return bytes;
  }

  /** Number of operations. */
  get count(): number {
    return this.kinds.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#push(BATCH_PUT, key, value);
  }

  delete(key: Uint8Array): void {
    this.#push(BATCH_DELETE, key, key);
  }

  /** Deletes all keys from `start` inclusive to `end` exclusive. */
  deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.#push(BATCH_DELETE_RANGE, start, end);
  }

  #push(kind: number, first: Uint8Array, second: Uint8Array): void {
    this.kinds.push(kind);
    this.first.push(first);
    this.second.push(second);
    this.#bytes += first.length + second.length;
  }
}
