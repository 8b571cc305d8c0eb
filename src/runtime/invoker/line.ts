/** Something that stands in at most one line; the fields belong to `Line`. */
export interface InLine<T extends InLine<T>> {
  line: Line<T> | undefined;
  before: T | undefined;
  behind: T | undefined;
}

/** A queue that anything can leave at any time, at no cost. */
export class Line<T extends InLine<T>> {
  #first: T | undefined;
  #last: T | undefined;
  #count = 0;

  get first(): T | undefined {
    return this.#first;
  }

  get count(): number {
    return this.#count;
  }

  /** Puts `item` at the end; it leaves the place that it had, here or in another line. */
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

  /** Takes out what stands in this line. */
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
