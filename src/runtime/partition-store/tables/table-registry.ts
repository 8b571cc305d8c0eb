import type { KeyValueReader, WriteBatch } from "#engine";
import type { CacheBudgets } from "../cache/cache-budgets.ts";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import type { UndoLog } from "./undo-log.ts";

/**
 * The lifecycle hooks that the store calls on a table. A table omits those that it does not need.
 */
export interface StoredTable {
  /** Loads the rows that must be in memory before the first record is applied. */
  load?(reader: KeyValueReader): Promise<void>;
  /** Rows that wait for the next flush and take memory only until then. */
  readonly dirtyCount?: number;
  /**
   * Moves all unwritten changes into the batch.
   * @param mayNote whether the cluster's format allows auxiliary rows, such as the list of scopes,
   *   which earlier versions ignore
   */
  collect(batch: WriteBatch, mayNote: boolean): void;
  /** Called when the engine has written the batch that was collected last. */
  flushed?(): void;
  /** Evicts rows that were not used lately. Called between records, and after each load. */
  trim?(): void;
}

/** The dependencies of every table of a partition. */
export interface TableContext {
  readonly partitionId: number;
  readonly reader: KeyValueReader;
  readonly budgets: CacheBudgets;
  readonly undo: UndoLog;
  readonly metadata: CurrentMetadata;
  readonly tables: TableRegistry;
}

type Cache = Required<Pick<StoredTable, "trim">>;

function isCache(table: StoredTable): table is StoredTable & Cache {
  return table.trim !== undefined;
}

/** The tables of a partition. It loads and flushes them in the order in which they were added. */
export class TableRegistry {
  readonly #tables: StoredTable[] = [];
  readonly #caches: Cache[] = [];

  /** Registers a table, and returns it. */
  add<Table extends StoredTable>(table: Table): Table {
    this.#tables.push(table);
    if (isCache(table)) this.#caches.push(table);
    return table;
  }

  async load(reader: KeyValueReader): Promise<void> {
    for (const table of this.#tables) {
      if (table.load !== undefined) await table.load(reader);
    }
  }

  get dirtyCount(): number {
    let count = 0;
    for (const table of this.#tables) count += table.dirtyCount ?? 0;
    return count;
  }

  collect(batch: WriteBatch, mayNote: boolean): void {
    for (const table of this.#tables) table.collect(batch, mayNote);
  }

  flushed(): void {
    for (const table of this.#tables) table.flushed?.();
  }

  trim(): void {
    for (const cache of this.#caches) cache.trim();
  }
}
