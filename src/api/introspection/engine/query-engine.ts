import { DuckDBInstance } from "@duckdb/node-api";
import { EngineConnection } from "./engine-connection.ts";

/** What the engine may use. */
export interface EngineSettings {
  /** Memory of all statements and tables together, in bytes. */
  readonly memoryBytesMax: number;
  /** Where statements put what does not fit into memory; undefined: they fail instead. */
  readonly spillFolder: string | undefined;
  /** Files of databases that may be attached, and what the engine writes beside them. */
  readonly databasePaths: readonly string[];
}

/** Rows that a page may have, and one more that tells whether there are others. */
const PAGE_ROWS = 1_001;
/** Bytes on the disk that statements may use together, apart from databases. */
const SPILL_BYTES_MAX = 10 * 1024 * 1024 * 1024;

/**
 * The SQL engine of the query process: cut off from network and files but its own, and with a
 * locked configuration. Each statement uses one thread.
 */
export class QueryEngine {
  readonly #instance: DuckDBInstance;
  readonly #memoryBytesMax: number;
  #trimming: Promise<unknown> | undefined;

  private constructor(instance: DuckDBInstance, memoryBytesMax: number) {
    this.#instance = instance;
    this.#memoryBytesMax = memoryBytesMax;
  }

  static async open(settings: EngineSettings): Promise<QueryEngine> {
    const instance = await DuckDBInstance.create(":memory:", {
      threads: "1",
      memory_limit: `${settings.memoryBytesMax}B`,
      // Memory that a query has freed would otherwise count against the next one.
      allocator_background_threads: "true",
      // The SQL index decides when its file is written, since that packs the newest rows again.
      checkpoint_threshold: "1TB",
      // A large insert writes each group of rows at once, instead of holding five in memory.
      write_buffer_row_group_count: "1",
      autoinstall_known_extensions: "false",
      autoload_known_extensions: "false",
      // As in the original: nulls come first when descending.
      default_null_order: "nulls_last_on_asc_first_on_desc",
    });
    const engine = new QueryEngine(instance, settings.memoryBytesMax);
    const connection = await engine.connect();
    for (const statement of lockdown(settings)) await connection.run(statement);
    connection.close();
    return engine;
  }

  async connect(): Promise<EngineConnection> {
    return new EngineConnection(await this.#instance.connect(), () => this.#trimming);
  }

  /**
   * Gives back the memory beyond so many bytes, as far as files have its contents or can take them.
   * The engine does that only for a lower limit, so statements that come meanwhile wait. Call it
   * while none runs.
   */
  async trim(bytesMax: number): Promise<void> {
    this.#trimming ??= this.#lowerLimit(bytesMax).finally(() => {
      this.#trimming = undefined;
    });
    await this.#trimming;
  }

  async #lowerLimit(bytesMax: number): Promise<void> {
    const connection = await this.#instance.connect();
    try {
      // It fails if more than that has to stay, and has then given back the rest.
      await connection.run(`SET memory_limit = '${bytesMax}B'`).catch(() => undefined);
      await connection.run(`SET memory_limit = '${this.#memoryBytesMax}B'`);
    } finally {
      connection.closeSync();
    }
  }

  /** Detaches a database once no query uses it any more. */
  async drop(name: string): Promise<void> {
    const connection = await this.connect();
    await connection.run(`DETACH ${name}`).finally(() => connection.close());
  }

  close(): void {
    this.#instance.closeSync();
  }
}

function lockdown({ spillFolder, databasePaths }: EngineSettings): readonly string[] {
  const allowed = databasePaths.map(quote);
  return [
    "SET GLOBAL TimeZone = 'UTC'",
    // The first rows of an order are found before their other columns are read.
    `SET GLOBAL late_materialization_max_rows = ${PAGE_ROWS}`,
    `SET temp_directory = ${quote(spillFolder ?? "")}`,
    ...(spillFolder === undefined ? [] : [`SET max_temp_directory_size = '${SPILL_BYTES_MAX}B'`]),
    `SET allowed_paths = [${allowed.join(", ")}]`,
    "SET enable_external_access = false",
    // For `trim`. Statements of users are queries, and set nothing.
    "SET allowed_configs = ['memory_limit', 'max_memory']",
    "SET lock_configuration = true",
  ];
}

/** A text as a literal; as an expression if it has a NUL, which would end the statement. */
export function quote(text: string): string {
  if (text.includes("\0")) return `(${text.split("\0").map(quote).join(" || chr(0) || ")})`;
  return `'${text.replaceAll("'", "''")}'`;
}
