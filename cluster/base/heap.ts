/** The index of an item that is not in any heap. */
export const NO_PLACE = -1;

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
   * Called with an item's new index, or `NO_PLACE` when it is removed. Heaps that remove arbitrary
   * items override it.
   */
  protected notePlace(_item: T, _place: number): void {}

  get size(): number {
    return this.#items.length;
  }

  /** The first item; undefined if there is none. */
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
  settle(place: number): void {
    const item = this.#items[place] as T;
    this.#sink(item, this.#rise(item, place));
  }

  removeAt(place: number): void {
    const item = this.#items[place] as T;
    const last = this.#items.pop() as T;
    this.notePlace(item, NO_PLACE);
    if (place === this.#items.length) return;
    this.#items[place] = last;
    this.settle(place);
  }

  clear(): void {
    for (const item of this.#items) this.notePlace(item, NO_PLACE);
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
    this.notePlace(item, at);
  }
}

/**
 * A heap from which any item can be removed. It tracks indexes in a map, so items need not store
 * them.
 */
export class IndexedHeap<T> extends Heap<T> {
  readonly #isBefore: (left: T, right: T) => boolean;
  readonly #places = new Map<T, number>();

  constructor(isBefore: (left: T, right: T) => boolean) {
    super();
    this.#isBefore = isBefore;
  }

  /** Removes an item, if it is in the heap. */
  delete(item: T): void {
    const place = this.#places.get(item);
    if (place !== undefined) this.removeAt(place);
  }

  protected override isBefore(left: T, right: T): boolean {
    return this.#isBefore(left, right);
  }

  protected override notePlace(item: T, place: number): void {
    if (place === NO_PLACE) this.#places.delete(item);
    else this.#places.set(item, place);
  }
}
