/**
 * An item that is in at most one `IntrusiveQueue` at a time. Only `IntrusiveQueue` writes these
 * fields.
 */
export interface IntrusiveQueueItem<T extends IntrusiveQueueItem<T>> {
  line: IntrusiveQueue<T> | undefined;
  before: T | undefined;
  behind: T | undefined;
}

/** An intrusive doubly linked queue, from which any item can be removed in constant time. */
export class IntrusiveQueue<T extends IntrusiveQueueItem<T>> {
  #first: T | undefined;
  #last: T | undefined;
  #count = 0;

  get first(): T | undefined {
    return this.#first;
  }

  get count(): number {
    return this.#count;
  }

  /** Appends `item`, after removing it from this or any other queue that it is in. */
  join(item: T): void {
    if (item === this.#last) return;
    item.line?.remove(item);
    item.line = this;
    item.before = this.#last;
    if (this.#last === undefined) this.#first = item;
    else this.#last.behind = item;
    this.#last = item;
    this.#count++;
  }

  /** Removes an item, which must be in this queue. */
  remove(item: T): void {
    const { before, behind } = item;
    if (before === undefined) this.#first = behind;
    else before.behind = behind;
    if (behind === undefined) this.#last = before;
    else behind.before = before;
    item.line = undefined;
    item.before = undefined;
    item.behind = undefined;
    this.#count--;
  }
}
