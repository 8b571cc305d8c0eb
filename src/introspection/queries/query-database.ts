import { type DuckDBDataChunk, DuckDBDataChunkWriter, type DuckDBResult } from "@duckdb/node-api";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import type { BufferedColumn } from "../mirror/column-buffer.ts";
import { RowAppender } from "../mirror/row-appender.ts";
import { toEngineValue } from "../results/engine-value.ts";
import type { Cell, ColumnType } from "../table.ts";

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
/** Databases in memory, each for one query at a time: making one takes longer than many a query. */
export class QueryDatabases {
  readonly #engine: () => Promise<QueryEngine>;
  readonly #idle: QueryDatabase[] = [];
  #lastNumber = 0;

  constructor(engine: () => Promise<QueryEngine>) {
    this.#engine = engine;
  }

  /** Resolves with one that has no tables. */
  async take(): Promise<QueryDatabase> {
    const idle = this.#idle.pop();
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
    try {
      if (isSound && this.#idle.length < IDLE_MAX) {
        await database.clear();
        this.#idle.push(database);
        return;
      }
    } catch {
      // Whatever is wrong with it goes with it.
    }
    await database.close();
  }
}

/** A database for one query at a time, in memory. */
export class QueryDatabase {
  readonly #engine: QueryEngine;
  readonly #connection: EngineConnection;
  readonly #name: string;
  readonly #tables = new Set<string>();
  readonly #views = new Map<string, string>();

  constructor(engine: QueryEngine, connection: EngineConnection, name: string) {
    this.#engine = engine;
    this.#connection = connection;
    this.#name = name;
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

  /** Makes the running statement fail soon. */
  interrupt(): void {
    this.#connection.interrupt();
  }

  /** Lets a name stand for the rows of another statement. */
  async createView(name: string, select: string): Promise<void> {
    if (this.#views.get(name) === select) return;
    await this.#connection.run(`CREATE OR REPLACE VIEW "${name}" AS ${select}`);
    this.#views.set(name, select);
  }

  /** Creates a table and returns a function that appends to it. */
  async createTable(name: string, columns: readonly EngineColumn[]): Promise<TableFiller> {
    const described = columns.map((column) => `"${column.name}" ${ENGINE_TYPES[column.type]}`);
    if (this.#views.delete(name)) await this.#connection.run(`DROP VIEW "${name}"`);
    await this.#connection.run(`CREATE TABLE "${name}" (${described.join(", ")})`);
    this.#tables.add(name);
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
  run(sql: string, hasLongSteps: boolean): Promise<DuckDBResult> {
    return this.#connection.stream(sql, hasLongSteps);
  }

  /** The next rows of a result; null or an empty chunk at the end. */
  fetch(result: DuckDBResult): Promise<DuckDBDataChunk | null> {
    return this.#connection.fetch(result);
  }
}

/** Appends rows, given by column. */
export interface TableFiller {
  append(columns: readonly (readonly Cell[])[]): void;
  finish(): void;
}
