/** Statements in this process: translated, run on empty tables, and answered like by a server. */
import { TABLES } from "#api/introspection/catalogue";
import { QueryEngine } from "#api/introspection/engine/query-engine";
import { INFORMATION_TABLES } from "#api/introspection/queries/information-schema";
import { type QueryDatabase, QueryDatabasePool } from "#api/introspection/queries/query-database";
import { type PreparedStatement, prepareStatement } from "#api/introspection/queries/statement";
import { encodeArrow } from "#api/introspection/results/result-arrow";
import { encodeJson } from "#api/introspection/results/result-json";
import { type RowChunk, splitEngineChunk } from "#api/introspection/results/row-chunk";
import type { AnyTable } from "#api/introspection/table";
import { type Answer, readColumns, rowsOf, withoutPrefix } from "./answer.ts";

const MEMORY_BYTES = 256 * 1024 * 1024;

/** An engine with all tables; whoever opens it closes it. */
export class EmptyEngine {
  readonly #engine: QueryEngine;
  readonly #database: QueryDatabase;

  private constructor(engine: QueryEngine, database: QueryDatabase) {
    this.#engine = engine;
    this.#database = database;
  }

  static async open(): Promise<EmptyEngine> {
    const engine = await QueryEngine.open({
      memoryBytesMax: MEMORY_BYTES,
      spillFolder: undefined,
      databasePaths: [],
    });
    const databases = new QueryDatabasePool(async () => engine);
    const database = await databases.take(false);
    for (const { name, columns } of TABLES.values()) {
      await database.createTable(name, columns);
    }
    for (const table of INFORMATION_TABLES.values()) await fill(database, table);
    return new EmptyEngine(engine, database);
  }

  async ask(sql: string): Promise<Answer> {
    try {
      const statement = prepareStatement(sql, Date.now());
      const rows = await listOf(this.#rowsOf(statement));
      const json = await collect(encodeJson(each(rows), statement.columns));
      const arrow = await collect(encodeArrow(each(rows), statement.columns));
      return { columns: readColumns(arrow), rows: rowsOf(json.toString("utf8")) };
    } catch (error) {
      return { error: withoutPrefix(error instanceof Error ? error.message : String(error)) };
    }
  }

  async *#rowsOf({ sql }: PreparedStatement): AsyncGenerator<RowChunk> {
    const result = await this.#database.run(sql);
    for (;;) {
      const chunk = await this.#database.fetch(result);
      if (chunk === undefined) return;
      yield* splitEngineChunk(chunk);
    }
  }

  async close(): Promise<void> {
    await this.#database.close();
    this.#engine.close();
  }
}

/** A server without anything. */
const NOTHING = { rules: () => ({ pausedQueues: [] }), scanner: { limitLevels: () => [] } };

/** Fills a table with the rows that every server has. */
async function fill(database: QueryDatabase, { name, columns, scan }: AnyTable): Promise<void> {
  await database.createTable(name, columns);
  const filler = await database.appendTo(name, columns);
  const facts = { serverVersion: "" };
  for await (const rows of scan(NOTHING as never, {})) {
    filler.append(columns.map(({ value }) => rows.map((row) => value(row, facts))));
  }
  filler.finish();
}

async function* each<T>(items: readonly T[]): AsyncGenerator<T> {
  yield* items;
}

async function collect(pieces: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await listOf(pieces));
}

async function listOf<T>(items: AsyncIterable<T>): Promise<readonly T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
