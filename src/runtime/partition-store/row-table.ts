import type { KeyValueReader, WriteBatch } from "#engine";
import { type CacheBudget, GenerationalCache } from "./generational-cache.ts";
import { type Missing, MissSignal } from "./miss.ts";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

const EMPTY = new Uint8Array(0);

/** A row on its way to the engine. */
export interface WrittenRow<V> {
  readonly name: string;
  readonly key: Uint8Array;
  /** Undefined: the row is removed. */
  readonly value: V | undefined;
  /** The encoded value, with what the row has behind it; empty for a row that is removed. */
  readonly bytes: Uint8Array;
  /** What the engine held; undefined if that is not known, or nothing. */
  readonly before: V | undefined;
  /** The engine held nothing. */
  readonly isNew: boolean;
}

/** One who is told of all rows that are written, in their order. */
export interface RowFollower<V> {
  /** False spares the calls. */
  readonly isFollowing: boolean;
  onWritten(row: WrittenRow<V>): void;
}

/** The table must have read each row before it changes it. */
interface RowIndex<V> {
  key(name: string): Uint8Array;
  selects(value: V | undefined): boolean;
}

/** What distinguishes one table of single rows from another. */
export interface RowFormat<V> {
  readonly follower?: RowFollower<V> | undefined;
  readonly assert: RowAssertion;
  /** Counts rows. */
  readonly room: CacheBudget;
  key(name: string): Uint8Array;
  encode(value: V, name: string): Uint8Array;
  /** Spares writing a row that came back to what it was; left out where that does not happen. */
  isEqual?(left: V, right: V): boolean;
  decode(bytes: Uint8Array): V;
  /** An index, which has a row without a value for each row that it selects. */
  readonly index?: RowIndex<V> | undefined;
}

interface Row<V> {
  readonly name: string;
  /** Undefined: there is no such row. */
  value: V | undefined;
  /** Whether the engine holds a row, or will after the write under way; undefined if not known. */
  isStored: boolean | undefined;
  /** What the engine holds, while a change waits. */
  original: V | undefined;
  /** The value waits for the next flush. */
  isDirty: boolean;
  /** The row may leave memory as soon as it is written. */
  isReleased: boolean;
}

/**
 * Rows read and written one by one: a bounded cache over the engine, with writes held back until
 * the next flush. A row that comes and goes between two flushes never reaches the engine.
 */
export class RowTable<V extends object> {
  readonly #format: RowFormat<V>;
  readonly #reader: KeyValueReader;
  readonly #undo: UndoLog;
  readonly #cache: GenerationalCache<Row<V>>;
  /** Changed since the last flush; a row that was rolled back is here and not dirty. */
  #dirty: Row<V>[] = [];
  #flushing: Row<V>[] = [];
  #flushCount = 0;

  constructor(format: RowFormat<V>, reader: KeyValueReader, undo: UndoLog) {
    this.#format = format;
    this.#reader = reader;
    this.#undo = undo;
    this.#cache = new GenerationalCache(format.room, () => 1);
  }

  /** Lets go of what was not used lately; between records. */
  trim(): void {
    if (!this.#cache.trim()) return;
    // What the engine does not hold yet stays, for two generations at least.
    for (const row of this.#flushing) this.#keep(row);
    for (const row of this.#dirty) this.#keep(row);
  }

  #keep(row: Row<V>): void {
    const isHeld = this.#cache.get(row.name) === row;
    this.#format.assert(isHeld, "a row stays in memory until it is written", row.name);
  }

  get dirtyCount(): number {
    return this.#dirty.length;
  }

  /** Throws `MissSignal` if the row is not in memory. */
  get(name: string): V | undefined {
    const row = this.#cache.get(name);
    if (row === undefined) throw new MissSignal(this.missing(name));
    return row.value;
  }

  /** True if `get` would answer. */
  isLoaded(name: string): boolean {
    return this.#cache.get(name) !== undefined;
  }

  /** The row as it is, if the engine holds it in some form, and it is in memory. */
  storedValue(name: string): V | undefined {
    const row = this.#cache.get(name);
    return row?.isStored === true ? row.value : undefined;
  }

  /** States that no row of this name exists anywhere. */
  markAbsent(name: string): void {
    if (this.#cache.get(name) === undefined) this.#insert(name, undefined, false);
  }

  put(name: string, value: V): void {
    this.#change(name, value);
  }

  delete(name: string): void {
    this.#change(name, undefined);
  }

  /** Lets a row leave memory as soon as it is written: it is not expected to be needed soon. */
  release(name: string): void {
    const row = this.#cache.get(name);
    if (row !== undefined) row.isReleased = true;
  }

  missing(name: string): Missing {
    return { load: () => this.loadMany([name]) };
  }

  /** Throws one `MissSignal` for all of these rows that are not in memory. */
  require(names: readonly string[]): void {
    if (names.every((name) => this.isLoaded(name))) return;
    throw new MissSignal({ load: () => this.loadMissing(names) });
  }

  /** The same as `loadMany`, for those that are not in memory. */
  async loadMissing(names: readonly string[]): Promise<void> {
    const missing = names.filter((name) => !this.isLoaded(name));
    if (missing.length > 0) await this.loadMany([...new Set(missing)]);
  }

  /** Brings rows into memory with one read. */
  async loadMany(names: readonly string[]): Promise<void> {
    const flushCount = this.#flushCount;
    const rows = await this.#reader.getMany(names.map((name) => this.#format.key(name)));
    // What was read may have been overtaken by a write that has already left memory.
    if (flushCount !== this.#flushCount) return this.loadMany(names);
    for (const [i, name] of names.entries()) {
      // Nothing is applied while rows are loaded, but another load may have been faster.
      if (this.#cache.get(name) !== undefined) continue;
      const bytes = rows[i];
      const value = bytes === undefined ? undefined : this.#format.decode(bytes);
      this.#insert(name, value, value !== undefined);
    }
  }

  /** Moves all unwritten changes into the batch; `flushed` follows when it is written. */
  collect(batch: WriteBatch): void {
    for (const row of this.#dirty) this.#collectRow(batch, row);
    this.#flushing = this.#dirty;
    this.#dirty = [];
  }

  flushed(): void {
    for (const row of this.#flushing) {
      if (row.isReleased && !row.isDirty) this.#cache.delete(row.name);
    }
    this.#flushing = [];
    this.#flushCount++;
  }

  #collectRow(batch: WriteBatch, row: Row<V>): void {
    if (!row.isDirty) return;
    const { name, value, original: before } = row;
    const { follower, index } = this.#format;
    const isFollowed = follower?.isFollowing === true;
    const isNew = row.isStored === false;
    row.isDirty = false;
    row.original = undefined;
    if (index !== undefined && index.selects(before) !== index.selects(value)) {
      if (index.selects(value)) batch.put(index.key(name), EMPTY);
      else batch.delete(index.key(name));
    }
    if (value === undefined) {
      row.isStored = false;
      if (isNew) return;
      const key = this.#format.key(name);
      batch.delete(key);
      if (isFollowed) follower.onWritten({ name, key, value, bytes: EMPTY, before, isNew });
      return;
    }
    if (before !== undefined && this.#format.isEqual?.(before, value) === true) return;
    const key = this.#format.key(name);
    const bytes = this.#format.encode(value, name);
    batch.put(key, bytes);
    row.isStored = true;
    if (isFollowed) follower.onWritten({ name, key, value, bytes, before, isNew });
  }

  #insert(name: string, value: V | undefined, isStored: boolean | undefined): Row<V> {
    const row = { name, value, isStored, original: undefined, isDirty: false, isReleased: false };
    this.#cache.set(name, row);
    return row;
  }

  #change(name: string, value: V | undefined): void {
    const found = this.#cache.get(name);
    const row = found ?? this.#insert(name, undefined, undefined);
    const { value: before, isDirty: wasDirty } = row;
    row.value = value;
    row.isReleased = false;
    if (!wasDirty) {
      row.isDirty = true;
      row.original = before;
      this.#dirty.push(row);
    }
    this.#undo.push(() => {
      if (found === undefined) this.#cache.delete(name);
      row.value = before;
      if (wasDirty) return;
      row.isDirty = false;
      row.original = undefined;
      const isLast = this.#dirty.pop() === row;
      this.#format.assert(isLast, "changes are taken back in their order", name);
    });
  }
}
