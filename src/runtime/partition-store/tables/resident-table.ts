import type { KeyValueReader, WriteBatch } from "#engine";
import { prefixOfLayout, type RowLayout, readEncodedRows } from "./row-layout.ts";
import type { StoredTable, TableContext } from "./table-registry.ts";
import type { UndoLog } from "./undo-log.ts";

/** Callbacks with which the owner of a table maintains an index in memory. */
interface Listeners<K, V> {
  /** Called for each stored row at load time, in key order. */
  readonly onLoaded?: (key: K, value: V) => void;
  /** Called for each loaded row, change and rollback. */
  readonly onSet?: (key: K, value: V | undefined, before: V | undefined) => void;
}

/**
 * A small table that is loaded when the partition opens, and stays in memory. Use it only for rows
 * whose number depends on current work, and does not grow with history.
 */
export class ResidentTable<K, V> implements StoredTable {
  readonly #rows = new Map<K, V>();
  readonly #layout: RowLayout<K, V>;
  readonly #partitionId: number;
  readonly #prefix: Uint8Array;
  readonly #undo: UndoLog;
  readonly #listeners: Listeners<K, V>;
  #dirty = new Set<K>();

  constructor(
    layout: RowLayout<K, V>,
    { partitionId, undo }: TableContext,
    listeners: Listeners<K, V> = {},
  ) {
    this.#layout = layout;
    this.#partitionId = partitionId;
    this.#prefix = prefixOfLayout(layout, partitionId);
    this.#undo = undo;
    this.#listeners = listeners;
  }

  get rows(): ReadonlyMap<K, V> {
    return this.#rows;
  }

  async load(reader: KeyValueReader): Promise<void> {
    const layout = this.#layout;
    for await (const row of readEncodedRows(reader, layout, this.#partitionId)) {
      const key = layout.readKey(row.key);
      const value = layout.decode(row.value);
      this.#assign(key, value);
      this.#listeners.onLoaded?.(key, value);
    }
  }

  get(key: K): V | undefined {
    return this.#rows.get(key);
  }

  /** Changes a row; undefined removes it. */
  set(key: K, value: V | undefined): void {
    const before = this.#rows.get(key);
    this.#assign(key, value);
    this.#dirty.add(key);
    this.#undo.push(() => this.#assign(key, before));
  }

  collect(batch: WriteBatch): void {
    const layout = this.#layout;
    for (const key of this.#dirty) {
      const value = this.#rows.get(key);
      if (value === undefined) batch.delete(layout.key(this.#prefix, key));
      else batch.put(layout.key(this.#prefix, key), layout.encode(value));
    }
    this.#dirty = new Set();
  }

  #assign(key: K, value: V | undefined): void {
    this.#listeners.onSet?.(key, value, this.#rows.get(key));
    if (value === undefined) this.#rows.delete(key);
    else this.#rows.set(key, value);
  }
}
