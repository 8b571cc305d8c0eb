import { type DuckDBDataChunk, DuckDBDataChunkWriter, type DuckDBResult } from "@duckdb/node-api";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { toEngineValue } from "../results/engine-value.ts";
import type { BufferedColumn } from "../sql-index/column-buffer.ts";
import { RowAppender } from "../sql-index/row-appender.ts";
import type { Cell, ColumnType } from "../table.ts";
import { KeptJournals, type ReadInto } from "./kept-journals.ts";
import { columnsOf, type TableScan } from "./scan-plan.ts";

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

/** Types that are written in the engine's own layout, which is several times faster. */
const FORMS: Readonly<Partial<Record<ColumnType, BufferedColumn["form"]>>> = {
  text: "text",
  uint32: "uint32",
  uint64: "uint64",
  boolean: "boolean",
  bytes: "bytes",
  timestamp: "micros",
  duration: "interval",
};

/** A column of a table to fill. */
export interface EngineColumn {
  readonly name: string;
  readonly type: ColumnType;
}

/** Databases that wait for the next query; each takes some 100 KiB. */
const IDLE_MAX = 4;
/** A database keeps journals for so long after it has first read them, and up to this size. */
const KEPT_MS = 10 * 60_000;
const KEPT_BYTES_MAX = 2 * 1024 * 1024 * 1024;

/** Databases in memory, each for one query at a time: making one takes longer than many a query. */
export class QueryDatabases {
  readonly #engine: () => Promise<QueryEngine>;
  readonly #idle: QueryDatabase[] = [];
  /** The one that has journals, while no query uses it. */
  #keeper: QueryDatabase | undefined;
  /** The client has its answer, and may ask again, before that one is back. */
  #keeperReturn: Promise<unknown> | undefined;
  #keeperTimer: NodeJS.Timeout | undefined;
  #lastNumber = 0;

  constructor(engine: () => Promise<QueryEngine>) {
    this.#engine = engine;
  }

  /** Resolves with one that has no tables but kept journals, if those are wanted. */
  async take(wantsJournals: boolean): Promise<QueryDatabase> {
    if (wantsJournals) await this.#keeperReturn;
    const idle = (wantsJournals ? this.#swapKeeper(undefined) : undefined) ?? this.#idle.pop();
    if (idle !== undefined) return idle;
    const engine = await this.#engine();
    const connection = await engine.connect();
    const name = `query_${++this.#lastNumber}`;
    await connection.run(`ATTACH ':memory:' AS ${name}`);
    await connection.run(`USE ${name}`);
    return new QueryDatabase(engine, connection, name);
  }

  /** @param isSound false if the query did not come to its end */
  async giveBack(database: QueryDatabase, isSound: boolean): Promise<void> {
    // Whatever is wrong with it goes with it.
    const isReused = isSound ? this.#reuse(database).catch(() => false) : undefined;
    if (database.keptSinceMs !== undefined) this.#keeperReturn = isReused;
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
      void this.#swapKeeper(next)
        ?.close()
        .catch(() => undefined);
    replaceBy(database);
    this.#keeperTimer = setTimeout(replaceBy, leftMs).unref();
    return true;
  }

  #swapKeeper(next: QueryDatabase | undefined): QueryDatabase | undefined {
    clearTimeout(this.#keeperTimer);
    const before = this.#keeper;
    this.#keeper = next;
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
  readonly #journals: KeptJournals;
  /** Undefined if it has no journals that stay. */
  keptSinceMs: number | undefined;

  constructor(engine: QueryEngine, connection: EngineConnection, name: string) {
    this.#engine = engine;
    this.#connection = connection;
    this.#name = name;
    this.#journals = new KeptJournals(connection, (table, scan) =>
      this.#create(table, columnsOf(scan)),
    );
  }

  /** Forgets rows; views stay, since the next query may want the same. */
  async clear(): Promise<void> {
    for (const name of this.#tables) {
      // A view of the table would go on naming it.
      await this.#connection.run(`DROP TABLE "${name}"`);
    }
    this.#tables.clear();
  }

  async close(): Promise<void> {
    this.#connection.close();
    await this.#engine.drop(this.#name);
  }

  /** Does some work whose statements fail soon after a signal has aborted. */
  until<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#connection.until(signal, work);
  }

  /** Lets a name stand for the rows of another statement. */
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

  /** Lets a table stand for rows that stay for later queries; false if that does not pay. */
  async keepJournals(scan: TableScan, readInto: ReadInto): Promise<boolean> {
    const kept = await this.#journals.update(scan, readInto);
    if (kept === undefined) return false;
    this.keptSinceMs ??= performance.now();
    const names = scan.columns.map((name) => `"${name}"`).join(", ");
    await this.createView(scan.table, `SELECT ${names} FROM "${kept}"`);
    return true;
  }

  /** What the tables of all queries take, in memory and on disk. */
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

  /** @param columns all that the table has */
  async appendTo(name: string, columns: readonly EngineColumn[]): Promise<TableFiller> {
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

/** Appends rows, given by column. */
export interface TableFiller {
  append(columns: readonly (readonly Cell[])[]): void;
  finish(): void;
}
