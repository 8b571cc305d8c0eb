import {
  type DuckDBAppender,
  type DuckDBConnection,
  type DuckDBDataChunk,
  type DuckDBResult,
  type DuckDBValue,
  ResultReturnType,
} from "@duckdb/node-api";

/**
 * The interval at which an aborted statement is interrupted again. A DuckDB interrupt affects only
 * the step that is running.
 */
const INTERRUPT_EVERY_MS = 50;

/**
 * A connection to the engine. Its statements share settings and temporary tables. They run in the
 * thread pool, so a statement that never ends does not block other connections.
 */
export class EngineConnection {
  readonly #connection: DuckDBConnection;
  #signal: AbortSignal | undefined;
  readonly #pause: () => Promise<unknown> | undefined;

  /**
   * @param pause called before each statement; if it returns a promise, the statement waits for
   *   that promise
   */
  constructor(connection: DuckDBConnection, pause: () => Promise<unknown> | undefined) {
    this.#connection = connection;
    this.#pause = pause;
  }

  /** Runs a statement without reading its rows. */
  async run(sql: string): Promise<void> {
    await this.#run(sql);
  }

  /** Runs a statement with few rows, and returns them. */
  async read(sql: string, values?: readonly DuckDBValue[]): Promise<DuckDBValue[][]> {
    return (await this.#run(sql, values)).getRows();
  }

  /** Runs a statement with few rows, and returns each row as an object. */
  async readRows(sql: string): Promise<Record<string, DuckDBValue>[]> {
    return (await this.#run(sql)).getRowObjects();
  }

  /** Starts a statement whose rows are computed as `fetch` requests them. */
  async stream(sql: string): Promise<DuckDBResult> {
    await this.#pause();
    this.#signal?.throwIfAborted();
    return this.#connection.stream(sql);
  }

  /** Returns the next chunk of rows, or undefined at the end. */
  async fetch(result: DuckDBResult): Promise<DuckDBDataChunk | undefined> {
    const chunk = await result.fetchChunk();
    if (chunk !== null && chunk.rowCount > 0) return chunk;
    // Check whether the query failed: DuckDB's Node binding reports a failure like the end of the
    // rows, and does not expose the error message.
    if (result.returnType !== ResultReturnType.INVALID) return undefined;
    throw new Error("The query failed after its first rows; add ORDER BY to see why");
  }

  async appendTo(table: string, database: string): Promise<DuckDBAppender> {
    await this.#pause();
    return this.#connection.createAppender(table, null, database);
  }

  /** Runs `work`, and interrupts its statements when the signal aborts. */
  async until<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    let timer: NodeJS.Timeout | undefined;
    const interrupt = (): void => {
      this.#connection.interrupt();
      timer ??= setInterval(interrupt, INTERRUPT_EVERY_MS);
    };
    this.#signal = signal;
    signal.addEventListener("abort", interrupt);
    try {
      return await work();
    } finally {
      this.#signal = undefined;
      signal.removeEventListener("abort", interrupt);
      clearInterval(timer);
    }
  }

  close(): void {
    this.#connection.closeSync();
  }

  async #run(sql: string, values?: readonly DuckDBValue[]): Promise<DuckDBResult> {
    await this.#pause();
    this.#signal?.throwIfAborted();
    return this.#connection.run(sql, values && [...values]);
  }
}
