import type { WriteBatch } from "#engine";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

const EMPTY = new Uint8Array(0);

/** The value of a row in a table that has only keys. */
export const emptyValue = (): Uint8Array => EMPTY;

interface PendingRow {
  readonly key: () => Uint8Array;
  /** Undefined if the row is deleted. */
  readonly value: (() => Uint8Array) | undefined;
  /** True if the engine holds no row under this key, so that a removal need not be written. */
  readonly isNew: boolean;
}

/** Keys from `start` inclusive to `end` exclusive. */
export interface RowRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/**
 * Rows that the state machine writes but never reads: timers, expiries, outbox, indexes. A caller
 * may add only a row that does not exist, unless `mayRepeat` is set. It may remove a row without
 * knowing whether it exists.
 */
export class WriteOnlyTable {
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  readonly #mayRepeat: boolean;
  #pending = new Map<string, PendingRow>();
  /** A flush removes these ranges before it writes the pending rows. */
  #ranges: RowRange[] = [];

  /** @param mayRepeat lets callers add a row that exists; removals always reach the engine */
  constructor(undo: UndoLog, assert: RowAssertion, { mayRepeat = false } = {}) {
    this.#undo = undo;
    this.#assert = assert;
    this.#mayRepeat = mayRepeat;
  }

  get dirtyCount(): number {
    return this.#pending.size + this.#ranges.length;
  }

  /**
   * Adds a row to the next flush.
   * @param name identifies the row among the unwritten ones
   * @param key called at most once, when the row is written, as is `value`
   */
  add(name: string, key: () => Uint8Array, value: () => Uint8Array): void {
    const before = this.#pending.get(name);
    const isAbsent = before?.value === undefined;
    this.#assert(isAbsent || this.#mayRepeat, "a row is added where there is none", name);
    this.#pending.set(name, { key, value, isNew: before === undefined && !this.#mayRepeat });
    this.#undo.push(() => this.#restore(name, before));
  }

  remove(name: string, key: () => Uint8Array): void {
    const before = this.#pending.get(name);
    if (before?.isNew) this.#pending.delete(name);
    else this.#pending.set(name, { key, value: undefined, isNew: false });
    this.#undo.push(() => this.#restore(name, before));
  }

  /**
   * Removes all rows of a range, however many there are.
   * @param isInside returns whether the unwritten row with this name is in the range
   */
  removeRange(range: RowRange, isInside: (name: string) => boolean): void {
    const inside = [...this.#pending].filter(([name]) => isInside(name));
    for (const [name] of inside) this.#pending.delete(name);
    this.#ranges.push(range);
    this.#undo.push(() => {
      this.#ranges.pop();
      for (const [name, row] of inside) this.#pending.set(name, row);
    });
  }

  collect(batch: WriteBatch): void {
    for (const { start, end } of this.#ranges) batch.deleteRange(start, end);
    this.#ranges = [];
    for (const { key, value } of this.#pending.values()) {
      if (value === undefined) batch.delete(key());
      else batch.put(key(), value());
    }
    this.#pending = new Map();
  }

  #restore(name: string, before: PendingRow | undefined): void {
    if (before === undefined) this.#pending.delete(name);
    else this.#pending.set(name, before);
  }
}
