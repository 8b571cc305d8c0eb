import type { RowAssertion } from "../tables/row-assertion.ts";
import { type CacheBudget, GenerationalCache } from "./generational-cache.ts";

/**
 * A set of rows that is cached and evicted as a whole, such as the loaded rows of one object, queue
 * or journal.
 */
export interface CachedUnit {
  readonly name: string;
  /** The unit's size, as counted against the cache budget. Only `grow` changes it. */
  weight: number;
  /** True if the unit has changes for the next write. */
  isDirty: boolean;
  /** True while the unit's changes are being written. */
  isWriting: boolean;
  /**
   * True if the unit and all its rows were deleted, so the cache need not keep it until the next
   * write.
   */
  isRemoved: boolean;
  /** Number of reads in flight that add rows to the unit. */
  readCount: number;
}

/** The flags of a unit that has just entered the cache. */
export const NEW_CACHED_UNIT_FLAGS = {
  isDirty: false,
  isWriting: false,
  isRemoved: false,
  readCount: 0,
};

/**
 * A cache over the engine whose changes are written later. A changed unit stays cached until it is
 * written, and a unit that is being read stays until the read ends, so that no change is missed.
 */
export class WriteBehindCache<T extends CachedUnit> {
  readonly #assert: RowAssertion;
  readonly #cache: GenerationalCache<T>;
  /** Units changed since the last write began. Some may have been removed since. */
  #dirty: T[] = [];
  #writing: readonly T[] = [];
  readonly #reading = new Set<T>();

  constructor(budget: CacheBudget, assert: RowAssertion) {
    this.#assert = assert;
    this.#cache = new GenerationalCache(budget, ({ weight }) => weight);
  }

  get(name: string): T | undefined {
    return this.#cache.get(name);
  }

  add(held: T): T {
    this.#cache.set(held.name, held);
    return held;
  }

  delete(name: string): void {
    this.#cache.delete(name);
  }

  grow(held: T, weight: number): void {
    held.weight += weight;
    this.#cache.grow(weight);
  }

  get dirtyCount(): number {
    return this.#dirty.length;
  }

  markDirty(held: T): void {
    if (held.isDirty) return;
    held.isDirty = true;
    this.#dirty.push(held);
  }

  /** Evicts units that were not used lately. Call it only between records. */
  trim(): void {
    if (!this.#cache.trim()) return;
    // Touch the units that are dirty, being written or being read. That keeps them cached for at
    // least two more generations.
    for (const held of this.#writing) this.#keep(held);
    for (const held of this.#dirty) this.#keep(held);
    for (const held of this.#reading) this.#keep(held);
  }

  #keep(held: T): void {
    const isThere = held.isRemoved || this.#cache.get(held.name) === held;
    this.#assert(isThere, "rows stay in memory until they are written", held.name);
  }

  /**
   * Returns the changed cache units for the next write to the engine. Call `flushed` when that
   * write has ended.
   */
  collect(): readonly T[] {
    this.#writing = this.#dirty.filter(({ isDirty, isRemoved }) => isDirty && !isRemoved);
    this.#dirty = [];
    for (const held of this.#writing) {
      held.isDirty = false;
      held.isWriting = true;
    }
    return this.#writing;
  }

  /** Marks the write in flight as finished, and returns the cache units that it contained. */
  flushed(): readonly T[] {
    const written = this.#writing;
    this.#writing = [];
    for (const held of written) held.isWriting = false;
    return written;
  }

  /**
   * Runs a read that adds rows to a unit, and keeps the unit cached meanwhile.
   * @param read must also add its result to the unit, so that no write can end in between
   */
  async read(held: T, read: () => Promise<void>): Promise<void> {
    held.readCount++;
    this.#reading.add(held);
    try {
      await read();
    } finally {
      held.readCount--;
      if (held.readCount === 0) this.#reading.delete(held);
    }
  }
}
