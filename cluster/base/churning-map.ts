/** A copy of the keys is worth its cost after so many removals, and this many more for each key. */
const RENEWAL = { removals: 32, perKey: 4 };

/**
 * A map whose entries are added and removed all the time, such as the calls that are running.
 *
 * V8 gives a `Map` a new table when enough has been deleted from the old one, and the old table
 * refers to the new one. Once one table has grown old, it keeps all later ones from being
 * collected, with every value that they have held, until the next full collection: whatever passes
 * through is copied twice and then promoted. Here the tables hold numbers, and the values are in a
 * list that forgets them at once.
 *
 * V8 also allocates the successors of an old table in the old generation, which would fill up with
 * them. So the keys move to a new, young `Map` from time to time.
 */
export class ChurningMap<K, V> {
  #places = new Map<K, number>();
  readonly #values: (V | undefined)[] = [];
  readonly #free: number[] = [];
  #removals = 0;

  get size(): number {
    return this.#places.size;
  }

  get(key: K): V | undefined {
    const place = this.#places.get(key);
    return place === undefined ? undefined : this.#values[place];
  }

  has(key: K): boolean {
    return this.#places.has(key);
  }

  /** Returns the value that it replaces. */
  set(key: K, value: V): V | undefined {
    let place = this.#places.get(key);
    if (place === undefined) {
      place = this.#free.pop() ?? this.#values.push(undefined) - 1;
      this.#places.set(key, place);
    }
    const replaced = this.#values[place];
    this.#values[place] = value;
    return replaced;
  }

  /** Removes an entry, and returns its value. */
  take(key: K): V | undefined {
    const place = this.#places.get(key);
    if (place === undefined) return undefined;
    const value = this.#values[place];
    this.#places.delete(key);
    this.#values[place] = undefined;
    this.#free.push(place);
    if (++this.#removals > RENEWAL.removals + RENEWAL.perKey * this.#places.size) {
      this.#places = new Map(this.#places);
      this.#removals = 0;
    }
    return value;
  }

  /** True if there was such an entry. */
  delete(key: K): boolean {
    const { size } = this;
    this.take(key);
    return this.size < size;
  }

  clear(): void {
    this.#places.clear();
    this.#values.length = 0;
    this.#free.length = 0;
  }

  /** A copy of all keys. */
  keys(): K[] {
    return [...this.#places.keys()];
  }

  /** A copy of all values, in the order in which their keys came. */
  values(): V[] {
    return Array.from(this.#places.values(), (place) => this.#values[place] as V);
  }
}
