import type { DuckDBResult } from "@duckdb/node-api";
import { allowedScopes, isWithinRestrictions } from "#security/permissions/token-restrictions";
import type { ClientVisibility } from "#security/permissions/view";
import type { ResultColumn } from "../dialect/index.ts";
import { JournalDecoder, type JournalRow } from "../journal-decoder.ts";
import { isOutOfMemoryError, queryMemoryError } from "../process/refusals.ts";
import type { Watchdog } from "../process/watchdog.ts";
import { QueryError, toQueryFailure } from "../query-error.ts";
import { encodeRows } from "../results/encode-rows.ts";
import { type RowChunk, splitEngineChunk } from "../results/row-chunk.ts";
import { selectFromSqlIndex } from "../sql-index/index-columns.ts";
import { SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import type { SqlIndex } from "../sql-index/sql-index.ts";
import { type Cell, hasServiceAndKey } from "../table.ts";
import { isCacheableJournalScan } from "./journal-cache.ts";
import { unpackJournalPage } from "./journal-page.ts";
import { toColumnValues } from "./pages.ts";
import { filterAndProjectRows, type PointReadPlan, planPointRead } from "./point-read.ts";
import type { QueryDatabase, QueryDatabasePool } from "./query-database.ts";
import { prepareStatementAsync } from "./read-statement.ts";
import { scannedColumnsOf, sourceTableOf, type TableScan, tableNamed } from "./scan-plan.ts";
import type { PreparedStatement } from "./statement.ts";
import {
  CONTENT_TYPES,
  type FromQueryProcess,
  type QueryFormat,
  type QueryProcessSettings,
  type ToQueryProcess,
} from "./worker-protocol.ts";

/** The interval between progress reports while a statement waits for the index. */
const REPORT_MS = 100;
/**
 * Maximum size of a response chunk. The node receives a chunk in one iteration of its event loop,
 * and buffers it until the client has read it.
 */
const CHUNK_BYTES_MAX = 1024 * 1024;

/**
 * If a query is limited to scopes with fewer invocations than this, it reads the partition stores
 * instead of the SQL index, which would have to check every row's scope. The index is a hundred
 * times faster per row. The threshold is higher before the index is built, since building it reads
 * all rows.
 */
const SCOPE_ROWS_MAX = { ready: 1_000, unbuilt: 20_000 };

type Pages = readonly (readonly Cell[][])[];

/** The dependencies of a `QuerySession`. */
export interface QuerySessionOptions {
  /**
   * The permissions of the caller's token: which rows, payloads and tables the response may show.
   */
  readonly view: ClientVisibility;
  readonly settings: QueryProcessSettings;
  readonly databases: QueryDatabasePool;
  /** Without an index, all tables are filled with rows that the node reads. */
  readonly sqlIndex: SqlIndex | undefined;
  readonly watchdog: Pick<Watchdog, "except">;
  readonly send: (message: FromQueryProcess) => void;
}

/** Messages from the node to a running query. */
export type QuerySessionMessage = Exclude<
  Extract<ToQueryProcess, { readonly queryId: number }>,
  { readonly kind: "query" | "question" | "cancel" }
>;

type ScanMessage = Exclude<QuerySessionMessage, { readonly kind: "chunk-taken" }>;

/**
 * Runs one query in the query process. It plans the statement, fills the tables that it reads (from
 * the SQL index, from cached journals, or with pages from the node), runs it in the engine, and
 * streams the encoded response to the node.
 */
export class QuerySession {
  readonly #queryId: number;
  readonly #settings: QueryProcessSettings;
  readonly #view: ClientVisibility;
  readonly #databases: QueryDatabasePool;
  readonly #sqlIndex: SqlIndex | undefined;
  readonly #send: (message: FromQueryProcess) => void;
  readonly #inbox: ScanMessage[] = [];
  #wakeScan: () => void = () => undefined;
  #wakeChunk: () => void = () => undefined;
  readonly #watchdog: QuerySessionOptions["watchdog"];
  readonly #cancelled = new AbortController();
  readonly #over = Promise.withResolvers<void>();
  #hasStarted = false;
  #database: QueryDatabase | undefined;
  /** Resolves when the client has consumed the chunk that was sent most recently. */
  #taken: Promise<void> | undefined;

  constructor(queryId: number, options: QuerySessionOptions) {
    const { settings, databases, sqlIndex, watchdog, send, view } = options;
    this.#watchdog = watchdog;
    this.#view = view;
    this.#queryId = queryId;
    this.#databases = databases;
    this.#sqlIndex = sqlIndex;
    this.#settings = settings;
    this.#send = send;
  }

  /** Handles a message from the node. */
  accept(message: QuerySessionMessage): void {
    if (message.kind === "chunk-taken") this.#wakeChunk();
    else {
      this.#inbox.push(message);
      this.#wakeScan();
    }
  }

  /** True while the session may hold memory of the engine. */
  get hasDatabase(): boolean {
    return this.#database !== undefined;
  }

  /** Stops the query as soon as possible, and resolves when its memory is freed. */
  cancel(reason: QueryError): Promise<void> {
    this.#cancelled.abort(reason);
    this.#wakeScan();
    this.#wakeChunk();
    return this.#over.promise;
  }

  /** Runs the statement and reports its end; never rejects. */
  async run(statement: string | PreparedStatement, format: QueryFormat): Promise<void> {
    const { signal } = this.#cancelled;
    const { memoryBytesMax } = this.#settings;
    let isDone = false;
    try {
      const read =
        typeof statement === "string"
          ? await prepareStatementAsync(statement, this.#view, signal)
          : statement;
      // Refuse a statement that builds a value larger than the memory limit. The watchdog would
      // catch it too, but only by restarting the process.
      if (read.reading.valueBytes > memoryBytesMax) throw queryMemoryError(memoryBytesMax);
      await this.#answerSoundly(read, format);
      isDone = true;
      this.#send({ kind: "end", queryId: this.#queryId });
    } catch (error) {
      const cause =
        signal.reason ?? (isOutOfMemoryError(error) ? queryMemoryError(memoryBytesMax) : error);
      const failure = toQueryFailure(cause, withoutLine);
      this.#send({ kind: "failed", queryId: this.#queryId, failure });
    } finally {
      const database = this.#database;
      this.#database = undefined;
      if (database !== undefined) await this.#databases.giveBack(database, isDone);
      this.#over.resolve();
    }
  }

  /**
   * Runs the statement, and retries it once if the index was corrupt. The index is then rebuilt.
   */
  async #answerSoundly(statement: PreparedStatement, format: QueryFormat): Promise<void> {
    try {
      await this.#answer(statement, format);
    } catch (error) {
      if (this.#hasStarted || !(await this.#sqlIndex?.giveUpDamaged(error))) throw error;
      if (this.#database !== undefined) await this.#databases.giveBack(this.#database, false);
      this.#database = undefined;
      await this.#answer(statement, format);
    }
  }

  async #answer(statement: PreparedStatement, format: QueryFormat): Promise<void> {
    const read = planPointRead(statement);
    if (read !== undefined) {
      await this.#sendRows(this.#readPoints(read), statement.columns, format);
      return;
    }
    const database = await this.#databases.take(statement.scans.some((scan) => this.#keeps(scan)));
    this.#database = database;
    await database.until(this.#cancelled.signal, async () => {
      for (const scan of statement.scans) await this.#provide(database, scan);
      const { sql, columns, isExplained } = statement;
      const result = await database.run(isExplained ? `EXPLAIN ${sql}` : sql);
      await this.#sendRows(chunksOf(database, result), columns, format);
    });
  }

  async #provide(database: QueryDatabase, scan: TableScan): Promise<void> {
    if (isIndexed(scan) && (await this.#fillFromScopes(database, scan))) return;
    if (isIndexed(scan) && (await this.#refreshSqlIndex()))
      await this.#showSqlIndex(database, scan);
    else if (!(await this.#showKept(database, scan))) await this.#fill(database, scan);
  }

  /**
   * If the scan is limited to scopes with few invocations, fills its table from the partition
   * stores. Otherwise returns false, and the SQL index has to serve the scan.
   */
  async #fillFromScopes(database: QueryDatabase, scan: TableScan): Promise<boolean> {
    const filters = scopeFiltersOf(scan, this.#view.limits);
    if (filters === undefined || this.#sqlIndex === undefined) return false;
    const rowsMax = SCOPE_ROWS_MAX[this.#sqlIndex.progress.state === "ready" ? "ready" : "unbuilt"];
    const pages: (readonly Cell[][])[] = [];
    for await (const page of this.#cellsOf({ ...scan, filters, rowsMax }, "kept")) pages.push(page);
    if (pages.reduce((sum, [cells]) => sum + (cells?.length ?? 0), 0) >= rowsMax) return false;
    await this.#fill(database, scan, pages);
    return true;
  }

  /**
   * Yields the rows of a lookup by id or key straight from the partition stores, without DuckDB.
   */
  async *#readPoints(read: PointReadPlan): AsyncGenerator<RowChunk> {
    let left = read.rowsMax;
    for await (const cells of this.#cellsOf(read.scan, "once")) {
      const rows = filterAndProjectRows(read, cells, left);
      if (rows !== undefined) yield rows;
      left -= rows?.[0]?.length ?? 0;
      if (left === 0) return;
    }
  }

  /**
   * True if the scan should use the journal cache. The cache needs the SQL index to be ready, and
   * is not used for restricted tokens. Encryption also rules it out, because tables then cannot
   * spill to disk.
   */
  #keeps(scan: TableScan): boolean {
    const isForAll = this.#view.limits === undefined && !this.#settings.isSecret;
    return isForAll && this.#sqlIndex?.progress.state === "ready" && isCacheableJournalScan(scan);
  }

  async #showKept(database: QueryDatabase, scan: TableScan): Promise<boolean> {
    if (!this.#keeps(scan) || !(await this.#refreshSqlIndex())) return false;
    return database.keepJournals(scan, (name, part) => this.#readInto(database, name, part));
  }

  /**
   * Waits until the index has every change that was applied before the call. Returns false if there
   * is no usable index.
   */
  async #refreshSqlIndex(): Promise<boolean> {
    const isCancelled = new Promise<void>((resolve) => {
      this.#wakeScan = resolve;
    });
    // Retry a failed refresh of the SQL index once. If that fails too, the query falls back to the
    // partition stores, which works only if it reads few rows.
    const refresh = () => this.#sqlIndex?.refresh();
    const isFresh = refresh()
      ?.catch(refresh)
      .catch(() => false);
    const canAnswer = await this.#awaitIndex(Promise.race([isFresh, isCancelled]));
    this.#cancelled.signal.throwIfAborted();
    return canAnswer === true;
  }

  /**
   * Waits for the index, and reports its progress to the node, which extends the deadline while the
   * index grows.
   */
  async #awaitIndex<T>(waiting: Promise<T>): Promise<T> {
    const queryId = this.#queryId;
    const firstPage = this.#sqlIndex?.pageCount;
    let reportedPage = firstPage;
    const timer = setInterval(() => {
      // An index that is ready also reads again, as when a partition has moved.
      if (this.#sqlIndex === undefined || this.#sqlIndex.pageCount === reportedPage) return;
      reportedPage = this.#sqlIndex.pageCount;
      const { part, rows } = this.#sqlIndex.progress;
      const indexed = { part, rows: this.#view.limits === undefined ? rows : undefined };
      this.#send({ kind: "indexing", queryId, indexed });
    }, REPORT_MS);
    try {
      return await this.#watchdog.except(waiting);
    } finally {
      clearInterval(timer);
      if (reportedPage !== firstPage) this.#send({ kind: "indexing", queryId, indexed: undefined });
    }
  }

  /** Serves the scan's table as a view of the index. */
  async #showSqlIndex(database: QueryDatabase, scan: TableScan): Promise<void> {
    const { serverVersion: version } = this.#settings;
    const { derived } = tableNamed(scan.table);
    const { queueNumbers } = scan;
    const { limits } = this.#view;
    const selection = { from: SQL_INDEX_TABLE, version, queueNumbers, limits };
    const rows = selectFromSqlIndex(sourceTableOf(scan), selection);
    await database.createView(scan.table, derived?.select(`(${rows})`) ?? rows);
  }

  async #fill(database: QueryDatabase, scan: TableScan, read?: Pages): Promise<void> {
    const { derived } = tableNamed(scan.table);
    const name = derived === undefined ? scan.table : `source of ${scan.table}`;
    await database.createTable(name, scannedColumnsOf(scan));
    await this.#readInto(database, name, scan, read);
    if (derived !== undefined) {
      await database.createView(scan.table, derived.select(`"${name}"`));
    }
  }

  async #readInto(
    database: QueryDatabase,
    name: string,
    scan: TableScan,
    read?: Pages,
  ): Promise<void> {
    const filler = await database.appendTo(name, scannedColumnsOf(scan));
    for await (const cells of read ?? this.#cellsOf(scan, "kept")) filler.append(cells);
    filler.finish();
  }

  /**
   * Requests a scan from the node, and yields its values page by page, by column.
   * @param use "once" if the caller is done with a page when it requests the next one
   */
  async *#cellsOf(scan: TableScan, use: "once" | "kept"): AsyncGenerator<readonly Cell[][]> {
    const queryId = this.#queryId;
    const tableContext = { serverVersion: this.#settings.serverVersion };
    const decoder = scan.entries && new JournalDecoder(scan.entries);
    const columns = scannedColumnsOf(scan);
    function* decoded(pages: Iterable<readonly JournalRow[]> = []): Iterable<readonly Cell[][]> {
      for (const rows of pages) {
        if (use === "once") decoder?.writer.rewind();
        yield toColumnValues(columns, rows as readonly never[], tableContext);
      }
    }
    this.#send({ kind: "scan", queryId, scan });
    for (;;) {
      const message = await this.#nextScanMessage();
      if (message.kind === "scan-failed") throw failureOf(message);
      if (message.kind === "scan-end") break;
      // Acknowledge the page first, so that the node reads the next page while this one is stored.
      this.#send({ kind: "page-taken", queryId });
      if (message.kind === "page") yield message.columns;
      else yield* decoded(decoder?.decode(unpackJournalPage(message.page), message.callTargets));
    }
    yield* decoded(decoder?.finish());
  }

  async #nextScanMessage(): Promise<ScanMessage> {
    for (;;) {
      this.#cancelled.signal.throwIfAborted();
      const message = this.#inbox.shift();
      if (message !== undefined) return message;
      await new Promise<void>((resolve) => {
        this.#wakeScan = resolve;
      });
    }
  }

  async #sendRows(
    rows: AsyncGenerator<RowChunk>,
    columns: readonly ResultColumn[],
    format: QueryFormat,
  ): Promise<void> {
    const chunks = await begun(rows);
    this.#hasStarted = true;
    this.#send({ kind: "started", queryId: this.#queryId, contentType: CONTENT_TYPES[format] });
    for await (const piece of encodeRows(chunks, columns, format)) {
      for (let start = 0; start < piece.length; start += CHUNK_BYTES_MAX) {
        // Wait for the client to take the previous chunk only now, after encoding this chunk, so
        // that encoding overlaps with sending.
        await this.#whenTaken();
        this.#taken = new Promise<void>((resolve) => {
          this.#wakeChunk = resolve;
        });
        const bytes = piece.subarray(start, start + CHUNK_BYTES_MAX);
        this.#send({ kind: "chunk", queryId: this.#queryId, bytes });
      }
    }
    await this.#whenTaken();
  }

  async #whenTaken(): Promise<void> {
    await this.#taken;
    this.#cancelled.signal.throwIfAborted();
  }
}

/**
 * True if the SQL index serves the scan. Rows that are selected by id or key are read from the
 * stores instead.
 */
function isIndexed(scan: TableScan): boolean {
  const { indexed, isReadByKey } = sourceTableOf(scan);
  const isNamed = scan.filters.every(
    (filter) =>
      filter.invocationId !== undefined || (isReadByKey === true && hasServiceAndKey(filter)),
  );
  return indexed !== undefined && !isNamed;
}

/**
 * Returns one scan filter for each scope to which the statement or the token is restricted, or
 * undefined if neither names its scopes. The filters select whole scopes, so that the rows returned
 * reflect the cost of the scan.
 */
function scopeFiltersOf(scan: TableScan, limits: ClientVisibility["limits"]) {
  const { filters } = scan;
  // Do not scan by scope if the table or the token filters rows further. The discarded rows would
  // be read without counting towards the row limit.
  if (sourceTableOf(scan).indexed?.where !== undefined) return undefined;
  if ((limits?.services ?? limits?.keys ?? limits?.anyOf) !== undefined) return undefined;
  const named = filters.flatMap(({ scope }) => scope ?? []);
  const scopes = named.length === filters.length ? named : allowedScopes(limits);
  const within = scopes?.filter((scope) =>
    isWithinRestrictions({ scopes: limits?.scopes }, { service: "", scope }),
  );
  return within?.map((scope) => ({ scope }));
}

async function* chunksOf(database: QueryDatabase, result: DuckDBResult): AsyncGenerator<RowChunk> {
  for (;;) {
    const chunk = await database.fetch(result);
    if (chunk === undefined) return;
    yield* splitEngineChunk(chunk);
  }
}

/**
 * Fetches the first rows before the response starts, so that most failures can still set the HTTP
 * status.
 */
async function begun(rows: AsyncGenerator<RowChunk>): Promise<AsyncGenerator<RowChunk>> {
  const first = await rows.next();
  async function* all(): AsyncGenerator<RowChunk> {
    if (first.done === true) return;
    yield first.value;
    yield* rows;
  }
  return all();
}

function failureOf({ failure }: ScanMessage & { readonly kind: "scan-failed" }): QueryError {
  return new QueryError(failure.code, failure.message);
}

/**
 * Removes the excerpt of the translated SQL that DuckDB appends to an error message. Clients do not
 * expect it.
 */
function withoutLine(message: string): string {
  return message.split("\n\nLINE ", 1)[0] ?? message;
}
