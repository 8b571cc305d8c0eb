import { DuckDBInstance } from "@duckdb/node-api";
import { EngineConnection } from "./engine-connection.ts";

/** The memory and the files that the engine may use. */
export interface EngineSettings {
  /** Memory of all statements and tables together, in bytes. */
  readonly memoryBytesMax: number;
  /**
   * The folder to which statements spill data that does not fit into memory. Without it, they fail
   * instead.
   */
  readonly spillFolder: string | undefined;
  /** The database files that may be attached, and the files that the engine writes beside them. */
  readonly databasePaths: readonly string[];
}

/** Maximum rows of a page, plus an extra row that shows whether more follow. */
const PAGE_ROWS = 1_001;
/** Maximum disk space for the spilled data of all statements. */
const SPILL_BYTES_MAX = 10 * 1024 * 1024 * 1024;

/**
 * The DuckDB instance of the query process. It has no access to the network or to files other than
 * its own, and its configuration is locked. Each statement uses one thread.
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
      // Return freed memory in the background. Otherwise memory that one query has freed would
      // count against the next query.
      allocator_background_threads: "true",
      // Disable automatic checkpoints, since each one compresses the newest rows again. The SQL
      // index triggers checkpoints itself.
      checkpoint_threshold: "1TB",
      // A large insert writes each row group immediately, instead of holding five in memory.
      write_buffer_row_group_count: "1",
      autoinstall_known_extensions: "false",
      autoload_known_extensions: "false",
      // As in Restate, nulls come first in descending order.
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
   * Shrinks DuckDB's memory to `bytesMax`, by evicting data that is on disk or can be spilled. This
   * works by lowering DuckDB's limit temporarily, so new statements wait meanwhile. Call it while
   * no statement runs.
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
      // Lowering the limit fails if more than `bytesMax` has to stay in memory, but DuckDB still
      // frees the rest.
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
  const allowed = databasePaths.map(quoteSqlString);
  return [
    "SET GLOBAL TimeZone = 'UTC'",
    // For ORDER BY with LIMIT, find the top rows before reading their other columns.
    `SET GLOBAL late_materialization_max_rows = ${PAGE_ROWS}`,
    `SET temp_directory = ${quoteSqlString(spillFolder ?? "")}`,
    ...(spillFolder === undefined ? [] : [`SET max_temp_directory_size = '${SPILL_BYTES_MAX}B'`]),
    `SET allowed_paths = [${allowed.join(", ")}]`,
    "SET enable_external_access = false",
    // The memory limit stays changeable, because `trim` lowers it. Users can only run queries, so
    // they cannot change it.
    "SET allowed_configs = ['memory_limit', 'max_memory']",
    "SET lock_configuration = true",
  ];
}

/**
 * Quotes a string as an SQL literal. A string with a NUL, which would end the statement, becomes an
 * expression.
 */
export function quoteSqlString(text: string): string {
  if (text.includes("\0"))
    return `(${text.split("\0").map(quoteSqlString).join(" || chr(0) || ")})`;
  return `'${text.replaceAll("'", "''")}'`;
}
