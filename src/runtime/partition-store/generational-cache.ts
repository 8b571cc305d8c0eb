import { ChurningMap } from "#base/churning-map";

/** A budget that several caches share. The busiest cache gets most of it. */
export class CacheBudget {
  readonly #weightMax: number;
  #weight = 0;
  #generation = 0;

  /** @param weightMax of one generation; the caches hold two */
  constructor(weightMax: number) {
    this.#weightMax = weightMax;
  }

  /** Number of the present generation; a new one begins here when the last one is full. */
  turn(): number {
    if (this.#weight >= this.#weightMax) {
      this.#weight = 0;
      this.#generation++;
    }
    return this.#generation;
  }

  /** Counts what came into a generation, or left it again. */
  add(weight: number, generation: number): void {
    if (generation === this.#generation) this.#weight += weight;
  }
}

/**
 * Bounded cache in two generations. What is used moves to the young one; when the room for that is
 * full it becomes the old one, and what was not used since is dropped.
 *
 * Drops only in `trim`: a record that needs several large values at once must be able to bring
 * them in one by one.
 */
export class GenerationalCache<V> {
  readonly #room: CacheBudget;
  readonly #weigh: (value: V) => number;
  #young = new ChurningMap<string, V>();
  #old = new ChurningMap<string, V>();
  #generation: number;
  /** The last key that was looked up, which is nearly always the next one too. */
  #recentKey: string | undefined;
  #recentValue: V | undefined;

  constructor(room: CacheBudget, weigh: (value: V) => number) {
    this.#room = room;
    this.#weigh = weigh;
    this.#generation = room.turn();
  }

  get(key: string): V | undefined {
    if (key === this.#recentKey) return this.#recentValue;
    const value = this.#young.get(key) ?? this.#rejuvenate(key);
    this.#recentKey = key;
    this.#recentValue = value;
    return value;
  }

  #rejuvenate(key: string): V | undefined {
    const aged = this.#old.size === 0 ? undefined : this.#old.get(key);
    if (aged !== undefined) this.set(key, aged);
    return aged;
  }

  set(key: string, value: V): void {
    const replaced = this.#young.set(key, value);
    if (replaced !== undefined) this.grow(-this.#weigh(replaced));
    this.grow(this.#weigh(value));
    this.#recentKey = key;
    this.#recentValue = value;
  }

  /** Drops what was not used for a whole generation, if that is over; true if it did. */
  trim(): boolean {
    if (this.#room.turn() === this.#generation) return false;
    // Advance by one generation only, so that the caller can keep its unwritten rows.
    this.#generation++;
    this.#old = this.#young;
    this.#young = new ChurningMap();
    this.#forgetRecent();
    return true;
  }

  delete(key: string): void {
    const removed = this.#young.take(key);
    if (removed !== undefined) this.grow(-this.#weigh(removed));
    if (this.#old.size > 0) this.#old.delete(key);
    this.#forgetRecent();
  }

  #forgetRecent(): void {
    this.#recentKey = undefined;
    this.#recentValue = undefined;
  }

  /** Counts growth of a value that is changed in place, so that the bound holds. */
  grow(weight: number): void {
    this.#room.add(weight, this.#generation);
  }
}
