import type { KeyValueReader, WriteBatch } from "#engine";
import type { CacheBudget } from "../cache/generational-cache.ts";
import { CacheMissSignal } from "../cache/miss.ts";
import {
  type CachedUnit,
  NEW_CACHED_UNIT_FLAGS,
  WriteBehindCache,
} from "../cache/write-behind-cache.ts";
import { keyAfter, prefixEnd, prefixedTextKey, readTextKey } from "../keys.ts";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

/** The key layout, codec and cache budget of one `RowGroupTable`. */
export interface RowGroupFormat<V> {
  readonly assert: RowAssertion;
  readonly budget: CacheBudget;
  weigh(value: V): number;
  /** Returns the prefix of all keys of one group. */
  prefix(parent: string): Uint8Array;
  encode(value: V): Uint8Array;
  decode(bytes: Uint8Array): V;
}

interface Group<V> extends CachedUnit {
  /** The prefix of the rows' keys, computed on first use. */
  prefix: Uint8Array | undefined;
  /**
   * The cached rows. An undefined value records that a row does not exist, which is needed only
   * while the group is partly loaded.
   */
  rows: Map<string, V | undefined>;
  /** Number of cached rows that exist. */
  count: number;
  /** True if `rows` contains all rows of the group. */
  isWhole: boolean;
  /** The first changed row that is not written yet. There is rarely a second. */
  changedKey: string | undefined;
  /** Further changed rows that are not written yet. */
  changedKeys: Set<string> | undefined;
  /** True if all stored rows must be deleted before the changes are written. */
  isCleared: boolean;
}

const GROUP_WEIGHT = 256;
/** V8 takes this much for an entry of a map, its key and a typed array, without their contents. */
const ROW_WEIGHT = 290;
const PAGE_ROWS = 1_000;
/**
 * Up to this many rows are deleted one by one, since a range deletion slows all readers until
 * compaction.
 */
const CLEARED_ONE_BY_ONE_MAX = 256;
/**
 * When the rows of a group that were read one by one reach this size in the cache, they are all
 * evicted.
 */
const SINGLE_ROWS_WEIGHT_MAX = 4 * 1024 * 1024;

/**
 * A cached table of groups of named rows, such as the state of an object or the promises of a
 * workflow. Each row is read on demand. A whole group is read only when a caller needs all its
 * rows.
 */
export class RowGroupTable<V> {
  readonly #format: RowGroupFormat<V>;
  readonly #reader: KeyValueReader;
  readonly #undo: UndoLog;
  readonly #cache: WriteBehindCache<Group<V>>;
  /** Reads of whole groups that are in flight. */
  readonly #loads = new Map<Group<V>, Promise<void>>();
  /** Row groups whose individually read rows take so much memory that they are to be evicted. */
  readonly #large = new Set<Group<V>>();
  /** Groups to evict after the next write. `#releasing` has those for the write in flight. */
  #released: string[] = [];
  #releasing: readonly string[] = [];

  constructor(format: RowGroupFormat<V>, reader: KeyValueReader, undo: UndoLog) {
    this.#format = format;
    this.#reader = reader;
    this.#undo = undo;
    this.#cache = new WriteBehindCache(format.budget, format.assert);
  }

  trim(): void {
    if (this.#large.size > 0) this.#forgetSingleRows();
    this.#cache.trim();
  }

  get dirtyCount(): number {
    return this.#cache.dirtyCount;
  }

  // Returns a row. Throws `CacheMissSignal` if it is not in memory.

  get(parent: string, key: string): V | undefined {
    const group = this.#group(parent);
    if (!group.isWhole && !group.rows.has(key)) {
      throw new CacheMissSignal({ load: () => this.#loadRow(parent, key) });
    }
    return group.rows.get(key);
  }

  /**
   * Returns all rows of a group, in no particular order. Throws `CacheMissSignal` unless all are in
   * memory.
   */
  entries(parent: string): ReadonlyMap<string, V> {
    const group = this.#group(parent);
    if (!group.isWhole) throw new CacheMissSignal({ load: () => this.#loadAll(parent) });
    return group.rows as ReadonlyMap<string, V>;
  }

  isEmpty(parent: string): boolean {
    return !this.#hasMoreThan(0, this.#group(parent));
  }

  /** Returns the keys of a group, or undefined if it has more than `countMax` rows. */
  keysUpTo(parent: string, countMax: number): string[] | undefined {
    const group = this.#group(parent);
    return this.#hasMoreThan(countMax, group) ? undefined : [...group.rows.keys()];
  }

  /** True if the cache has an entry for the group. */
  isLoaded(parent: string): boolean {
    return this.#cache.get(parent) !== undefined;
  }

  /** Declares that an uncached group has no stored rows, which saves reads. */
  markEmpty(parent: string): void {
    if (this.#cache.get(parent) === undefined) this.#add(parent).isWhole = true;
  }

  set(parent: string, key: string, value: V): void {
    this.#change(this.#group(parent), key, value);
  }

  delete(parent: string, key: string): void {
    const group = this.#group(parent);
    const isAbsent = group.rows.get(key) === undefined && (group.isWhole || group.rows.has(key));
    if (!isAbsent) this.#change(group, key, undefined);
  }

  clear(parent: string): void {
    const group = this.#group(parent);
    if (this.#hasMoreThan(CLEARED_ONE_BY_ONE_MAX, group)) {
      this.#clearAtOnce(group);
      return;
    }
    for (const key of [...group.rows.keys()]) this.delete(parent, key);
  }

  /** Evicts a group once it is written, since it is not expected to be needed soon. */
  release(parent: string): void {
    this.#released.push(parent);
  }

  /** Throws `CacheMissSignal` until the rows that `clear` will need are in memory. */
  expectClear(parent: string): void {
    this.#hasMoreThan(CLEARED_ONE_BY_ONE_MAX, this.#group(parent));
  }

  /** Whether a group has more than `count` rows. Loads only as many rows as that takes. */
  #hasMoreThan(count: number, group: Group<V>): boolean {
    if (group.count > count || group.isWhole) return group.count > count;
    // Read more than `count` rows, since some of the stored rows may already be cached, or deleted
    // in memory.
    const limit = count + 1 + 2 * group.rows.size;
    throw new CacheMissSignal({ load: () => this.#loadFirst(group.name, limit) });
  }

  /** Clears a group in constant time, with one range deletion in the engine. */
  #clearAtOnce(group: Group<V>): void {
    const { rows, count, isWhole, changedKey, changedKeys, isCleared, weight } = group;
    const before = { rows, count, isWhole, changedKey, changedKeys, isCleared };
    this.#cache.markDirty(group);
    const after = { rows: new Map(), count: 0, isWhole: true, isCleared: true };
    Object.assign(group, after, { changedKey: undefined, changedKeys: undefined });
    this.#cache.grow(group, GROUP_WEIGHT - weight);
    this.#undo.push(() => {
      Object.assign(group, before);
      this.#cache.grow(group, weight - GROUP_WEIGHT);
    });
  }

  #group(parent: string): Group<V> {
    return this.#cache.get(parent) ?? this.#add(parent);
  }

  #add(parent: string): Group<V> {
    return this.#cache.add({
      ...NEW_CACHED_UNIT_FLAGS,
      name: parent,
      weight: GROUP_WEIGHT,
      prefix: undefined,
      rows: new Map(),
      count: 0,
      isWhole: false,
      changedKey: undefined,
      changedKeys: undefined,
      isCleared: false,
    });
  }

  #prefixOf(group: Group<V>): Uint8Array {
    group.prefix ??= this.#format.prefix(group.name).slice();
    return group.prefix;
  }

  // --- reading --------------------------------------------------------------------------------

  async #loadRow(parent: string, key: string): Promise<void> {
    const group = this.#group(parent);
    const rowKey = prefixedTextKey(this.#prefixOf(group), key);
    await this.#cache.read(group, async () =>
      this.#learn(group, key, await this.#reader.get(rowKey)),
    );
    if (group.weight >= SINGLE_ROWS_WEIGHT_MAX) this.#large.add(group);
  }

  /**
   * Evicts individually read rows, which would pile up for an object that is always in use. This
   * runs between records, since a single record may need more rows than the bound allows.
   */
  #forgetSingleRows(): void {
    for (const group of this.#large) {
      if (group.isDirty || group.isWriting || group.readCount > 0) continue;
      this.#large.delete(group);
      if (group.isWhole) continue;
      group.rows = new Map();
      group.count = 0;
      this.#cache.grow(group, GROUP_WEIGHT - group.weight);
    }
  }

  /** Loads a whole group. Concurrent callers share one read. */
  #loadAll(parent: string): Promise<void> {
    const group = this.#group(parent);
    const present = this.#loads.get(group);
    if (present !== undefined) return present;
    const load = this.#cache
      .read(group, () => this.#loadPages(group, PAGE_ROWS, Number.POSITIVE_INFINITY))
      .finally(() => this.#loads.delete(group));
    this.#loads.set(group, load);
    return load;
  }

  /**
   * Loads several groups with one scan if the engine has no row from the first of them to the last.
   * That is usual in a table that few of them use.
   */
  async loadIfAllEmpty(parents: readonly string[]): Promise<void> {
    const groups = parents.map((parent) => this.#group(parent)).filter(({ isWhole }) => !isWhole);
    const prefixes = groups.map((group) => this.#prefixOf(group)).sort(Buffer.compare);
    const [start, last] = [prefixes[0], prefixes.at(-1)];
    if (start === undefined || last === undefined) return;
    const found = this.#reader.scan({ start, end: prefixEnd(last) }, { limit: 1, keysOnly: true });
    const complete = async (group: Group<V>) => {
      if ((await found).length === 0) this.#completeGroup(group);
    };
    await Promise.all(groups.map((group) => this.#cache.read(group, () => complete(group))));
  }

  #loadFirst(parent: string, count: number): Promise<void> {
    const group = this.#group(parent);
    const limit = Math.min(count, PAGE_ROWS);
    return this.#cache.read(group, () => this.#loadPages(group, limit, count));
  }

  /**
   * Reads each page once. Concurrent writes do no harm, since cached rows are newer and take
   * precedence.
   */
  async #loadPages(group: Group<V>, limit: number, countMax: number): Promise<void> {
    const prefix = this.#prefixOf(group);
    const end = prefixEnd(prefix);
    let start = prefix;
    for (let count = 0; count < countMax && !group.isWhole; count += limit) {
      const page = await this.#reader.scan({ start, end }, { limit });
      for (const { key, value } of page) {
        this.#learn(group, readTextKey(key.subarray(prefix.length)), value);
      }
      const last = page.at(-1);
      if (last === undefined || page.length < limit) {
        this.#completeGroup(group);
        return;
      }
      start = keyAfter(last.key);
    }
  }

  /**
   * Caches a row that was read from the engine, unless the cache already has newer knowledge of it.
   */
  #learn(group: Group<V>, key: string, bytes: Uint8Array | undefined): void {
    if (group.isWhole || group.rows.has(key)) return;
    const value = bytes === undefined ? undefined : this.#format.decode(bytes);
    group.rows.set(key, value);
    if (value !== undefined) group.count++;
    this.#cache.grow(group, this.#weigh(key, value));
  }

  #completeGroup(group: Group<V>): void {
    if (group.isWhole) return;
    group.isWhole = true;
    if (group.count === group.rows.size) return;
    for (const [key, value] of group.rows) {
      if (value !== undefined) continue;
      group.rows.delete(key);
      this.#cache.grow(group, -this.#weigh(key, value));
    }
  }

  // --- writing --------------------------------------------------------------------------------

  collect(batch: WriteBatch): void {
    if (this.#released.length > 0) [this.#releasing, this.#released] = [this.#released, []];
    for (const group of this.#cache.collect()) {
      const { changedKey, changedKeys } = group;
      const prefix = this.#prefixOf(group);
      if (group.isCleared) batch.deleteRange(prefix, prefixEnd(prefix));
      if (changedKey !== undefined) this.#collectRow(batch, group, changedKey);
      for (const key of changedKeys ?? []) this.#collectRow(batch, group, key);
      group.isCleared = false;
      group.changedKey = undefined;
      group.changedKeys = undefined;
    }
  }

  #collectRow(batch: WriteBatch, group: Group<V>, key: string): void {
    const { rows, isWhole } = group;
    const value = rows.get(key);
    // A row that is marked as changed but is not cached had its change rolled back. Skip it, or it
    // would be deleted.
    if (value === undefined && !isWhole && !rows.has(key)) return;
    const rowKey = prefixedTextKey(this.#prefixOf(group), key);
    if (value === undefined) batch.delete(rowKey);
    else batch.put(rowKey, this.#format.encode(value));
  }

  flushed(): void {
    this.#cache.flushed();
    if (this.#releasing.length === 0) return;
    for (const parent of this.#releasing) {
      const group = this.#cache.get(parent);
      if (group?.isDirty === false && group.readCount === 0) this.#cache.delete(parent);
    }
    this.#releasing = [];
  }

  #change(group: Group<V>, key: string, value: V | undefined): void {
    const { rows } = group;
    const wasKnown = rows.has(key);
    const before = rows.get(key);
    const isKnown = value !== undefined || !group.isWhole;
    if (isKnown) rows.set(key, value);
    else rows.delete(key);
    this.#noteChange(group, key);
    const weightBefore = wasKnown ? this.#weigh(key, before) : 0;
    const weight = (isKnown ? this.#weigh(key, value) : 0) - weightBefore;
    const count = (value === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
    this.#cache.grow(group, weight);
    group.count += count;
    // After a rollback the row stays marked as changed, and is rewritten with its old value.
    this.#undo.push(() => {
      if (wasKnown) rows.set(key, before);
      else rows.delete(key);
      this.#cache.grow(group, -weight);
      group.count -= count;
    });
  }

  #noteChange(group: Group<V>, key: string): void {
    this.#cache.markDirty(group);
    group.changedKey ??= key;
    if (group.changedKey === key) return;
    group.changedKeys ??= new Set();
    group.changedKeys.add(key);
  }

  #weigh(key: string, value: V | undefined): number {
    return ROW_WEIGHT + key.length + (value === undefined ? 0 : this.#format.weigh(value));
  }
}
