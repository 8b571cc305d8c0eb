/** The index of an item that is not in any heap. */
export const NO_HEAP_INDEX = -1;

/**
 * A binary heap. The first item is available in O(1); adding, moving and removing an item take
 * O(log n).
 *
 * Subclasses override methods instead of passing in functions: V8 would not inline those, and a
 * heap does little but call them.
 */
export abstract class Heap<T> {
  readonly #items: T[] = [];

  protected abstract isBefore(left: T, right: T): boolean;

  /**
   * Called with an item's new index, or `NO_HEAP_INDEX` when it is removed. Heaps that remove
   * arbitrary items override it.
   */
  protected onIndexChanged(_item: T, _index: number): void {}

  get size(): number {
    return this.#items.length;
  }

  /** The item that sorts first, or undefined if the heap is empty. */
  get first(): T | undefined {
    return this.#items[0];
  }

  /** All items, in no order. */
  get items(): readonly T[] {
    return this.#items;
  }

  add(item: T): void {
    this.#items.push(item);
    this.#rise(item, this.#items.length - 1);
  }

  /** Restores the heap order after the sort key of the item at this index has changed. */
  settle(index: number): void {
    const item = this.#items[index] as T;
    this.#sink(item, this.#rise(item, index));
  }

  removeAt(index: number): void {
    const item = this.#items[index] as T;
    const last = this.#items.pop() as T;
    this.onIndexChanged(item, NO_HEAP_INDEX);
    if (index === this.#items.length) return;
    this.#items[index] = last;
    this.settle(index);
  }

  clear(): void {
    for (const item of this.#items) this.onIndexChanged(item, NO_HEAP_INDEX);
    this.#items.length = 0;
  }

  #rise(item: T, from: number): number {
    const items = this.#items;
    let at = from;
    while (at > 0) {
      const above = (at - 1) >> 1;
      const parent = items[above] as T;
      if (!this.isBefore(item, parent)) break;
      this.#put(parent, at);
      at = above;
    }
    this.#put(item, at);
    return at;
  }

  #sink(item: T, from: number): void {
    const items = this.#items;
    let at = from;
    for (;;) {
      let below = 2 * at + 1;
      if (below >= items.length) break;
      const right = below + 1;
      if (right < items.length && this.isBefore(items[right] as T, items[below] as T)) {
        below = right;
      }
      if (!this.isBefore(items[below] as T, item)) break;
      this.#put(items[below] as T, at);
      at = below;
    }
    if (at !== from) this.#put(item, at);
  }

  #put(item: T, at: number): void {
    this.#items[at] = item;
    this.onIndexChanged(item, at);
  }
}

/**
 * A heap from which any item can be removed. It tracks indexes in a map, so items need not store
 * them.
 */
export class IndexedHeap<T> extends Heap<T> {
  readonly #isBefore: (left: T, right: T) => boolean;
  readonly #indexes = new Map<T, number>();

  constructor(isBefore: (left: T, right: T) => boolean) {
    super();
    this.#isBefore = isBefore;
  }

  /** Removes an item, if it is in the heap. */
  delete(item: T): void {
    const index = this.#indexes.get(item);
    if (index !== undefined) this.removeAt(index);
  }

  protected override isBefore(left: T, right: T): boolean {
    return this.#isBefore(left, right);
  }

  protected override onIndexChanged(item: T, index: number): void {
    if (index === NO_HEAP_INDEX) this.#indexes.delete(item);
    else this.#indexes.set(item, index);
  }
}
