import { type DuckDBDataChunk, DuckDBDataChunkWriter, type DuckDBResult } from "@duckdb/node-api";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { toEngineValue } from "../results/engine-value.ts";
import type { BufferedColumn } from "../sql-index/column-buffer.ts";
import { RowAppender } from "../sql-index/row-appender.ts";
import type { Cell, ColumnType } from "../table.ts";
import { JournalCache, type ScanIntoTable } from "./journal-cache.ts";
import { scannedColumnsOf, type TableScan } from "./scan-plan.ts";

const ENGINE_TYPES: Readonly<Record<ColumnType, string>> = {
  text: "VARCHAR",
  uint32: "UINTEGER",
  uint64: "UBIGINT",
  boolean: "BOOLEAN",
  bytes: "BLOB",
  timestamp: "TIMESTAMPTZ",
  duration: "INTERVAL",
  "uint32-list": "UINTEGER[]",
  "text-list": "VARCHAR[]",
};

/**
 * The buffer layout for each column type that can be written directly in DuckDB's memory format,
 * which is several times faster.
 */
const FORMS: Readonly<Partial<Record<ColumnType, BufferedColumn["form"]>>> = {
  text: "text",
  uint32: "uint32",
  uint64: "uint64",
  boolean: "boolean",
  bytes: "bytes",
  timestamp: "micros",
  duration: "interval",
};

/** The name and type of a column in a DuckDB table that a query creates. */
export interface EngineColumn {
  readonly name: string;
  readonly type: ColumnType;
}

/** The most idle databases that are pooled. Each takes about 100 KiB. */
const IDLE_MAX = 4;
/**
 * Cached journals are dropped this long after they were first read, or when they exceed
 * `KEPT_BYTES_MAX`.
 */
const KEPT_MS = 10 * 60_000;
const KEPT_BYTES_MAX = 2 * 1024 * 1024 * 1024;

/**
 * A pool of in-memory databases, each used by one query at a time. Creating a database takes longer
 * than many queries do.
 */
export class QueryDatabasePool {
  readonly #engine: () => Promise<QueryEngine>;
  readonly #idle: QueryDatabase[] = [];
  /** The database with cached journals, while no query uses it. */
  #cacheDatabase: QueryDatabase | undefined;
  /**
   * Resolves when the database with cached journals is back in the pool. A client's next query may
   * arrive earlier, and then waits for this.
   */
  #cacheReturned: Promise<unknown> | undefined;
  #cacheTimer: NodeJS.Timeout | undefined;
  #lastNumber = 0;

  constructor(engine: () => Promise<QueryEngine>) {
    this.#engine = engine;
  }

  /**
   * Returns a database without tables, except for the cached journals if `wantsJournals` is set.
   */
  async take(wantsJournals: boolean): Promise<QueryDatabase> {
    if (wantsJournals) await this.#cacheReturned;
    const idle =
      (wantsJournals ? this.#swapCacheDatabase(undefined) : undefined) ?? this.#idle.pop();
    if (idle !== undefined) return idle;
    const engine = await this.#engine();
    const connection = await engine.connect();
    const name = `query_${++this.#lastNumber}`;
    await connection.run(`ATTACH ':memory:' AS ${name}`);
    await connection.run(`USE ${name}`);
    return new QueryDatabase(engine, connection, name);
  }

  /**
   * Returns a database to the pool, or closes it.
   * @param isSound false if the query did not run to completion
   */
  async giveBack(database: QueryDatabase, isSound: boolean): Promise<void> {
    // A database that may be broken is closed instead of reused.
    const isReused = isSound ? this.#reuse(database).catch(() => false) : undefined;
    if (database.keptSinceMs !== undefined) this.#cacheReturned = isReused;
    if (!(await isReused)) await database.close();
  }

  async #reuse(database: QueryDatabase): Promise<boolean> {
    await database.clear();
    if (database.keptSinceMs === undefined) {
      return this.#idle.length < IDLE_MAX && this.#idle.push(database) > 0;
    }
    const leftMs = database.keptSinceMs + KEPT_MS - performance.now();
    if (leftMs <= 0 || (await database.countTableBytes()) > KEPT_BYTES_MAX) return false;
    const replaceBy = (next?: QueryDatabase) =>
      void this.#swapCacheDatabase(next)
        ?.close()
        .catch(() => undefined);
    replaceBy(database);
    this.#cacheTimer = setTimeout(replaceBy, leftMs).unref();
    return true;
  }

  #swapCacheDatabase(next: QueryDatabase | undefined): QueryDatabase | undefined {
    clearTimeout(this.#cacheTimer);
    const before = this.#cacheDatabase;
    this.#cacheDatabase = next;
    return before;
  }
}

/** A database for one query at a time, in memory. */
export class QueryDatabase {
  readonly #engine: QueryEngine;
  readonly #connection: EngineConnection;
  readonly #name: string;
  readonly #tables = new Set<string>();
  readonly #views = new Map<string, string>();
  readonly #journals: JournalCache;
  /** The time at which the database first cached journals, or undefined if it caches none. */
  keptSinceMs: number | undefined;

  constructor(engine: QueryEngine, connection: EngineConnection, name: string) {
    this.#engine = engine;
    this.#connection = connection;
    this.#name = name;
    this.#journals = new JournalCache(connection, (table, scan) =>
      this.#create(table, scannedColumnsOf(scan)),
    );
  }

  /**
   * Drops the tables of the last query. Views stay, since the next query may need the same ones.
   */
  async clear(): Promise<void> {
    for (const name of this.#tables) {
      // Views on this table stay defined. They refer to it by name, so they work again once it is
      // recreated.
      await this.#connection.run(`DROP TABLE "${name}"`);
    }
    this.#tables.clear();
  }

  async close(): Promise<void> {
    this.#connection.close();
    await this.#engine.drop(this.#name);
  }

  /** Runs `work`, and makes its statements fail soon after `signal` aborts. */
  until<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#connection.until(signal, work);
  }

  /** Creates or replaces a view, unless it already has this definition. */
  async createView(name: string, select: string): Promise<void> {
    if (this.#views.get(name) === select) return;
    await this.#connection.run(`CREATE OR REPLACE VIEW "${name}" AS ${select}`);
    this.#views.set(name, select);
  }

  /** Creates a table for this query. */
  async createTable(name: string, columns: readonly EngineColumn[]): Promise<void> {
    if (this.#views.delete(name)) await this.#connection.run(`DROP VIEW "${name}"`);
    await this.#create(name, columns);
    this.#tables.add(name);
  }

  /**
   * Serves a scan from the journal cache, by defining the scan's table as a view of the cached
   * table. Returns false if caching does not pay off.
   */
  async keepJournals(scan: TableScan, readInto: ScanIntoTable): Promise<boolean> {
    const kept = await this.#journals.update(scan, readInto);
    if (kept === undefined) return false;
    this.keptSinceMs ??= performance.now();
    const names = scan.columns.map((name) => `"${name}"`).join(", ");
    await this.createView(scan.table, `SELECT ${names} FROM "${kept}"`);
    return true;
  }

  /** Returns the bytes that the tables of all queries take, in memory and on disk. */
  async countTableBytes(): Promise<number> {
    const [[bytes] = []] = await this.#connection.read(
      `SELECT memory_usage_bytes + temporary_storage_bytes FROM duckdb_memory()
       WHERE tag = 'IN_MEMORY_TABLE'`,
    );
    return Number(bytes);
  }

  async #create(name: string, columns: readonly EngineColumn[]): Promise<void> {
    const described = columns.map((column) => `"${column.name}" ${ENGINE_TYPES[column.type]}`);
    await this.#connection.run(`CREATE OR REPLACE TABLE "${name}" (${described.join(", ")})`);
  }

  /**
   * Opens a writer that appends rows to a table.
   * @param columns all columns of the table
   */
  async appendTo(name: string, columns: readonly EngineColumn[]): Promise<TableAppender> {
    const appender = await this.#connection.appendTo(name, this.#name);
    const buffered = columns.flatMap(({ type }) => {
      const form = FORMS[type];
      return form === undefined ? [] : [{ form, words: [] }];
    });
    if (buffered.length === columns.length) {
      const rows = new RowAppender(appender, buffered);
      return { append: (cells) => rows.append(cells), finish: () => rows.close() };
    }
    const writer = DuckDBDataChunkWriter.forAppender(appender);
    return {
      append(cells) {
        for (const row of cells[0]?.keys() ?? []) {
          writer.appendRow(columns.map(({ type }, at) => toEngineValue(cells[at]?.[row], type)));
        }
      },
      finish() {
        writer.flush();
        appender.closeSync();
      },
    };
  }

  /** Runs a statement; rows are produced while they are fetched. */
  run(sql: string): Promise<DuckDBResult> {
    return this.#connection.stream(sql);
  }

  /** The next rows of a result; undefined at the end. */
  fetch(result: DuckDBResult): Promise<DuckDBDataChunk | undefined> {
    return this.#connection.fetch(result);
  }
}

/** Appends rows to a DuckDB table. Each batch is one array of values per column. */
export interface TableAppender {
  append(columns: readonly (readonly Cell[])[]): void;
  finish(): void;
}
