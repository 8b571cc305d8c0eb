import {
  INVOCATION_ID_BYTES,
  type InvocationId,
  invocationIdFromBytes,
  writeInvocationId,
} from "#core/model/index";

/** The index of a row in `ParkedRows`. */
export type ParkedRow = number;
const NONE = -1;

const ID_WORDS = INVOCATION_ID_BYTES / 4;
/**
 * Offsets of the 32-bit integer columns in a row. The invocation id fills the offsets before them.
 */
export const PARKED_INTEGER_COLUMNS = {
  attemptCount: 6,
  budgetUsed: 7,
  failuresSinceEntry: 8,
} as const;
const BEFORE = 9;
const BEHIND = 10;
/** The column that links to the next row with the same hash, or to the next free row. */
const CHAIN = 11;
const INTEGER_COUNT = 12;
/** Offsets of the 64-bit float columns in a row, for values that do not fit into 32 bits. */
export const PARKED_FLOAT_COLUMNS = {
  token: 0,
  failingSinceMs: 1,
  lastStartAtMs: 2,
  nextRetryAtMs: 3,
} as const;
const NUMBER_COUNT = 4;

const PAGE_BITS = 12;
const PAGE_ROWS = 1 << PAGE_BITS;
const IN_PAGE = PAGE_ROWS - 1;

interface Page<Value> {
  readonly integers: Int32Array;
  readonly numbers: Float64Array;
  readonly values: (Value | undefined)[];
}

const idWords = new Int32Array(ID_WORDS);
const idBytes = new Uint8Array(idWords.buffer);

/**
 * A table of invocations in typed arrays, which the garbage collector need not scan. A row takes
 * less than 100 bytes: an id, some numbers, and a value that it may share with other rows.
 *
 * Each row is in one list. A list is a doubly linked ring whose head is a row without a value, so a
 * row can be removed without knowing its list. The table frees its memory when it is empty.
 */
export class ParkedRows<Value> {
  #pages: Page<Value>[] = [];
  /** Hash index by id: the first row of each bucket's chain. */
  #chains = new Int32Array(0);
  #free = NONE;
  #usedCount = 0;
  #size = 0;

  /** Number of invocations, which excludes the heads of lists. */
  get size(): number {
    return this.#size;
  }

  /** Adds an invocation that is not in the table to the end of a list. */
  add(list: ParkedRow, id: InvocationId, value: Value): ParkedRow {
    if (this.#size >= this.#chains.length) this.#rehash();
    const row = this.addList();
    writeInvocationId(id, idBytes, 0);
    const page = this.#pageOf(row);
    page.integers.set(idWords, (row & IN_PAGE) * INTEGER_COUNT);
    page.values[row & IN_PAGE] = value;
    this.#chain(row);
    this.#size++;
    this.move(row, list);
    return row;
  }

  find(id: InvocationId): ParkedRow | undefined {
    if (this.#size === 0) return undefined;
    writeInvocationId(id, idBytes, 0);
    for (let row = this.#chains[this.#hash()] as ParkedRow; row !== NONE; ) {
      if (idWords.every((word, at) => word === this.integer(row, at))) return row;
      row = this.integer(row, CHAIN);
    }
    return undefined;
  }

  /** Removes an invocation, or a list that is empty. */
  remove(row: ParkedRow): void {
    this.#unlink(row);
    const { values } = this.#pageOf(row);
    if (values[row & IN_PAGE] !== undefined) {
      values[row & IN_PAGE] = undefined;
      this.#unchain(row);
      this.#size--;
    }
    this.setInteger(row, CHAIN, this.#free);
    this.#free = row;
    if (--this.#usedCount > 0) return;
    this.#pages = [];
    this.#chains = new Int32Array(0);
    this.#free = NONE;
  }

  /**
   * Returns a snapshot of the selected rows' ids. The strings are created lazily, during iteration.
   */
  ids(selects: (value: Value) => boolean): Iterable<InvocationId> {
    let count = 0;
    this.#forEach((_, value) => {
      if (selects(value)) count++;
    });
    const words = new Int32Array(count * ID_WORDS);
    let end = 0;
    this.#forEach((row, value) => {
      if (selects(value))
        for (let at = 0; at < ID_WORDS; at++) words[end++] = this.integer(row, at);
    });
    return idsIn(new Uint8Array(words.buffer));
  }

  idOf(row: ParkedRow): InvocationId {
    this.#readId(row);
    return invocationIdFromBytes(idBytes);
  }

  valueAt(row: ParkedRow): Value {
    return this.#pageOf(row).values[row & IN_PAGE] as Value;
  }

  integer(row: ParkedRow, at: number): number {
    return this.#pageOf(row).integers[(row & IN_PAGE) * INTEGER_COUNT + at] as number;
  }

  setInteger(row: ParkedRow, at: number, value: number): void {
    this.#pageOf(row).integers[(row & IN_PAGE) * INTEGER_COUNT + at] = value;
  }

  number(row: ParkedRow, at: number): number {
    return this.#pageOf(row).numbers[(row & IN_PAGE) * NUMBER_COUNT + at] as number;
  }

  setNumber(row: ParkedRow, at: number, value: number): void {
    this.#pageOf(row).numbers[(row & IN_PAGE) * NUMBER_COUNT + at] = value;
  }

  /** Makes an empty list. */
  addList(): ParkedRow {
    if (this.#free === NONE) this.#addPage();
    const row = this.#free;
    this.#free = this.integer(row, CHAIN);
    this.#usedCount++;
    this.#link(row, row);
    return row;
  }

  firstOf(list: ParkedRow): ParkedRow | undefined {
    const row = this.integer(list, BEHIND);
    return row === list ? undefined : row;
  }

  /** Moves a row to the end of a list. */
  move(row: ParkedRow, list: ParkedRow): void {
    this.#unlink(row);
    this.#link(this.integer(list, BEFORE), row);
    this.#link(row, list);
  }

  /** Moves all rows of one list to the end of another. */
  moveAll(from: ParkedRow, to: ParkedRow): void {
    const first = this.firstOf(from);
    if (first === undefined) return;
    this.#link(this.integer(to, BEFORE), first);
    this.#link(this.integer(from, BEFORE), to);
    this.#link(from, from);
  }

  #link(before: ParkedRow, behind: ParkedRow): void {
    this.setInteger(before, BEHIND, behind);
    this.setInteger(behind, BEFORE, before);
  }

  #unlink(row: ParkedRow): void {
    this.#link(this.integer(row, BEFORE), this.integer(row, BEHIND));
  }

  #pageOf(row: ParkedRow): Page<Value> {
    return this.#pages[row >>> PAGE_BITS] as Page<Value>;
  }

  #addPage(): void {
    const first = this.#pages.length * PAGE_ROWS;
    this.#pages.push({
      integers: new Int32Array(PAGE_ROWS * INTEGER_COUNT),
      numbers: new Float64Array(PAGE_ROWS * NUMBER_COUNT),
      values: new Array<Value | undefined>(PAGE_ROWS).fill(undefined),
    });
    for (let row = first + IN_PAGE; row >= first; row--) {
      this.setInteger(row, CHAIN, this.#free);
      this.#free = row;
    }
  }

  #forEach(visit: (row: ParkedRow, value: Value) => void): void {
    for (let row = 0; row < this.#pages.length * PAGE_ROWS; row++) {
      const value = this.#pageOf(row).values[row & IN_PAGE];
      if (value !== undefined) visit(row, value);
    }
  }

  #readId(row: ParkedRow): void {
    for (let at = 0; at < ID_WORDS; at++) idWords[at] = this.integer(row, at);
  }

  /** Returns the index in `#chains` for the id that is currently in `idWords`. */
  #hash(): number {
    let hash = 0;
    for (const word of idWords) {
      hash = Math.imul(hash ^ word, 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    return hash & (this.#chains.length - 1);
  }

  #chain(row: ParkedRow): void {
    this.#readId(row);
    const hash = this.#hash();
    this.setInteger(row, CHAIN, this.#chains[hash] as ParkedRow);
    this.#chains[hash] = row;
  }

  #unchain(row: ParkedRow): void {
    this.#readId(row);
    const hash = this.#hash();
    let before = this.#chains[hash] as ParkedRow;
    if (before === row) {
      this.#chains[hash] = this.integer(row, CHAIN);
      return;
    }
    while (this.integer(before, CHAIN) !== row) before = this.integer(before, CHAIN);
    this.setInteger(before, CHAIN, this.integer(row, CHAIN));
  }

  #rehash(): void {
    this.#chains = new Int32Array(Math.max(PAGE_ROWS, 2 * this.#chains.length)).fill(NONE);
    this.#forEach((row) => this.#chain(row));
  }
}

function* idsIn(bytes: Uint8Array): Iterable<InvocationId> {
  for (let start = 0; start < bytes.length; start += INVOCATION_ID_BYTES) {
    yield invocationIdFromBytes(bytes.subarray(start, start + INVOCATION_ID_BYTES));
  }
}
