/**
 * Sets when `ChurningMap` copies its keys to a new `Map`: after `removals + perKey * size`
 * removals, which amortizes the cost of the copy.
 */
const RENEWAL = { removals: 32, perKey: 4 };

/**
 * A map that avoids garbage collection costs when entries are added and removed all the time, as
 * running calls are.
 *
 * After enough deletions, V8 gives a `Map` a new hash table, to which the previous table refers. A
 * table in the old generation thus keeps all later tables and their values alive until the next
 * full collection, so every value is copied twice and then promoted. Here the tables hold only slot
 * numbers. The values are in an array, which drops them immediately.
 *
 * V8 also allocates the successors of an old table in the old generation, which would fill up with
 * them. So the keys move to a new, young `Map` from time to time.
 */
export class ChurningMap<K, V> {
  #slots = new Map<K, number>();
  readonly #values: (V | undefined)[] = [];
  readonly #free: number[] = [];
  #removals = 0;

  get size(): number {
    return this.#slots.size;
  }

  get(key: K): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#values[slot];
  }

  has(key: K): boolean {
    return this.#slots.has(key);
  }

  /** Sets a key's value, and returns the previous value. */
  set(key: K, value: V): V | undefined {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = this.#free.pop() ?? this.#values.push(undefined) - 1;
      this.#slots.set(key, slot);
    }
    const replaced = this.#values[slot];
    this.#values[slot] = value;
    return replaced;
  }

  /** Removes an entry, and returns its value. */
  take(key: K): V | undefined {
    const slot = this.#slots.get(key);
    if (slot === undefined) return undefined;
    const value = this.#values[slot];
    this.#slots.delete(key);
    this.#values[slot] = undefined;
    this.#free.push(slot);
    if (++this.#removals > RENEWAL.removals + RENEWAL.perKey * this.#slots.size) {
      this.#slots = new Map(this.#slots);
      this.#removals = 0;
    }
    return value;
  }

  /** Removes an entry, and returns whether it existed. */
  delete(key: K): boolean {
    const { size } = this;
    this.take(key);
    return this.size < size;
  }

  clear(): void {
    this.#slots.clear();
    this.#values.length = 0;
    this.#free.length = 0;
  }

  /** A copy of all keys. */
  keys(): K[] {
    return [...this.#slots.keys()];
  }

  /** Returns a copy of all values, in the order in which their keys were inserted. */
  values(): V[] {
    return Array.from(this.#slots.values(), (slot) => this.#values[slot] as V);
  }
}
