import { ChurningMap } from "#base/churning-map";

/** A budget that several caches share. The busiest cache gets most of it. */
export class CacheBudget {
  readonly #weightMax: number;
  #weight = 0;
  #generation = 0;
  /** The generation after the last call of `age`. */
  #agedGeneration = 0;

  /** @param weightMax the maximum weight of one generation; the caches hold two */
  constructor(weightMax: number) {
    this.#weightMax = weightMax;
  }

  /**
   * Returns the current generation's number, after starting a new generation if the last one is
   * full.
   */
  turn(): number {
    if (this.#weight >= this.#weightMax) this.#startGeneration();
    return this.#generation;
  }

  /** Starts a new generation, unless one has filled up since the last call. */
  age(): void {
    if (this.#generation === this.#agedGeneration) this.#startGeneration();
    this.#agedGeneration = this.#generation;
  }

  #startGeneration(): void {
    this.#weight = 0;
    this.#generation++;
  }

  /**
   * Adds the weight (size) of cache entries to the current generation's total; negative for removed
   * entries. Older generations are ignored.
   */
  add(weight: number, generation: number): void {
    if (generation === this.#generation) this.#weight += weight;
  }
}

/**
 * A bounded cache with two generations, which approximates LRU. Used entries move to the young
 * generation. When its budget is full, it becomes the old generation, and the previous old one is
 * dropped.
 *
 * Entries are dropped only in `trim`, since a record that needs several large values together must
 * be able to load them one by one.
 */
export class GenerationalCache<V> {
  readonly #budget: CacheBudget;
  readonly #weigh: (value: V) => number;
  #young = new ChurningMap<string, V>();
  #old = new ChurningMap<string, V>();
  #generation: number;
  /** The last key that was looked up, which is nearly always the next one too. */
  #recentKey: string | undefined;
  #recentValue: V | undefined;

  constructor(budget: CacheBudget, weigh: (value: V) => number) {
    this.#budget = budget;
    this.#weigh = weigh;
    this.#generation = budget.turn();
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

  /**
   * If a generation has ended, drops the entries that were not used during it, and returns true.
   */
  trim(): boolean {
    if (this.#budget.turn() === this.#generation) return false;
    // Advance by only one generation, even if the shared budget has advanced by more, so that the
    // caller can touch its unwritten rows before they are evicted.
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

  /** Charges the cache budget for a cached value that has grown in place. */
  grow(weight: number): void {
    this.#budget.add(weight, this.#generation);
  }
}
