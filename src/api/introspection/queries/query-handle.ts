import type { StoredJournalRun } from "#runtime/partition/stored-runs";
import type { ClientVisibility } from "#security/permissions/view";
import { callTargetsOf } from "../call-targets.ts";
import type { SupervisedRequest } from "../process/supervisor.ts";
import { QueryError, sqlError, toQueryFailure } from "../query-error.ts";
import { freeBuffer } from "../results/free-buffer.ts";
import type { AnyTable, TableContext, TableSources } from "../table.ts";
import { sysJournal } from "../tables/sys-journal.ts";
import { packJournalPage } from "./journal-page.ts";
import type { PageReadGate } from "./page-gate.ts";
import { scanTablePages, toColumnValues } from "./pages.ts";
import { type TableScan, tableNamed } from "./scan-plan.ts";
import type { PreparedStatement } from "./statement.ts";
import type { QueryFormat, QueryRequestUpdate, ToQueryProcess } from "./worker-protocol.ts";

/**
 * The most journal entries that one query may read. It replaces `rowsMax` for journals, because an
 * entry costs far less than a row of another table.
 */
const ENTRIES_MAX = 20_000_000;

/**
 * A response that is produced while it is consumed. Ending the iteration early cancels the query.
 */
export interface StreamedQueryResponse {
  readonly contentType: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The whole response, if it is already available. */
  readonly whole?: Uint8Array;
  /** Frees the memory of a chunk that has been sent. */
  readonly release?: (chunk: Uint8Array) => void;
}

/** The statement and the dependencies of a `QueryHandle`. */
export interface QueryHandleOptions {
  readonly client: string;
  readonly statement: string | PreparedStatement;
  readonly format: QueryFormat;
  /** The sources of table rows, already filtered to what `view` allows. */
  readonly sources: TableSources;
  readonly view: ClientVisibility;
  readonly tableContext: TableContext;
  /** The most rows that the query may read from one table. */
  readonly rowsMax: number;
  /** Lets only one page be read at a time, across all queries. */
  readonly gate: PageReadGate;
  /**
   * Cancels the query if it is still running. Called whenever the client stops reading, also at the
   * end of the response.
   */
  readonly onLeft: () => void;
  readonly onGone: () => void;
}

/** One attempt to run the query in a query process. */
interface Attempt {
  readonly queryId: number;
  readonly post: (message: ToQueryProcess) => void;
}

/**
 * The node's side of one SQL query. It serves the table scans that the query process requests, and
 * passes the response on to the client.
 */
export class QueryHandle implements SupervisedRequest {
  readonly kind = "statement";
  readonly client: string;
  readonly onGone: () => void;
  isRepeatable = true;
  #attempt: Attempt | undefined;
  readonly #options: QueryHandleOptions;
  readonly #started = Promise.withResolvers<string>();
  readonly #chunks: Uint8Array[] = [];
  #wakeReader: () => void = () => undefined;
  #wakeScan: () => void = () => undefined;
  #isDone = false;
  /**
   * The time at which the client was handed the current response chunk. Undefined once the client
   * requests the next chunk.
   */
  #handedOnAtMs: number | undefined;
  #failure: QueryError | undefined;

  constructor(options: QueryHandleOptions) {
    this.#options = options;
    this.client = options.client;
    this.onGone = options.onGone;
  }

  /** Waits for the first bytes of the response, since a failure can be reported until then. */
  async answer(): Promise<StreamedQueryResponse> {
    const contentType = await this.#started.promise;
    if (this.#chunks.length === 0 && !this.#isDone) await this.#awaitUpdate();
    if (this.#failure !== undefined) throw this.#failure;
    return { contentType, chunks: this.#read(), release: freeBuffer };
  }

  start(queryId: number, post: Attempt["post"]): void {
    const { statement, format, view } = this.#options;
    this.#attempt = { queryId, post };
    // Wake any scan that still waits for the previous query process, so that the scan ends.
    this.#wakeScan();
    post({ kind: "query", queryId, statement, format, view });
  }

  /** Handles a message from the query process. */
  accept(message: QueryRequestUpdate): void {
    switch (message.kind) {
      case "scan":
        if (this.#attempt !== undefined) void this.#serveScan(message.scan, this.#attempt);
        break;
      case "page-taken":
        this.#wakeScan();
        break;
      case "started":
        this.#started.resolve(message.contentType);
        break;
      case "chunk":
        this.isRepeatable = false;
        this.#chunks.push(message.bytes);
        this.#wakeReader();
        break;
      case "end":
        this.#finish(undefined);
        break;
      case "failed":
        this.fail(new QueryError(message.failure.code, message.failure.message));
        break;
      default:
    }
  }

  /** Ends the query with a failure. */
  fail(failure: QueryError): void {
    this.#finish(failure);
  }

  #finish(failure: QueryError | undefined): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#attempt = undefined;
    this.#failure = failure;
    if (failure !== undefined) {
      this.#started.promise.catch(() => undefined);
      this.#started.reject(failure);
    }
    this.#wakeReader();
    this.#wakeScan();
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) {
        const chunk = this.#chunks.shift();
        if (chunk !== undefined) {
          this.#handedOnAtMs = performance.now();
          yield chunk;
          this.#handedOnAtMs = undefined;
          this.#attempt?.post({ kind: "chunk-taken", queryId: this.#attempt.queryId });
          continue;
        }
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#isDone) return;
        await this.#awaitUpdate();
      }
    } finally {
      this.#options.onLeft();
    }
  }

  #awaitUpdate(): Promise<void> {
    return new Promise((resolve) => {
      this.#wakeReader = resolve;
    });
  }

  /**
   * True if the reader has not requested the next chunk for `stallMs`, and the query is not done.
   */
  isStalled(stallMs: number): boolean {
    const sinceMs = this.#isDone ? undefined : this.#handedOnAtMs;
    return sinceMs !== undefined && performance.now() - sinceMs >= stallMs;
  }

  /** Reads a table and sends it page by page; never rejects. */
  async #serveScan(scan: TableScan, attempt: Attempt): Promise<void> {
    const { queryId, post } = attempt;
    try {
      await this.#sendPages(scan, attempt);
      post({ kind: "scan-end", queryId });
    } catch (error) {
      post({ kind: "scan-failed", queryId, failure: toQueryFailure(error, externalError) });
    }
  }

  async #sendPages(scan: TableScan, attempt: Attempt): Promise<void> {
    const { sources, tableContext, gate } = this.#options;
    const { queryId } = attempt;
    const requested = tableNamed(scan.table);
    const table = requested.derived?.source ?? requested;
    const isJournal = table === sysJournal;
    const columns = table.columns.filter(({ name }) => scan.columns.includes(name));
    const rowsMax = isJournal ? ENTRIES_MAX : this.#options.rowsMax;
    let rowCount = 0;
    const toMessage = (rows: readonly never[]): ToQueryProcess => {
      if (!isJournal) {
        rowCount += rows.length;
        return { kind: "page", queryId, columns: toColumnValues(columns, rows, tableContext) };
      }
      const runs: readonly StoredJournalRun[] = rows;
      const callTargets = rowCount === 0 ? callTargetsOf(sources.schema()) : undefined;
      for (const { count } of runs) rowCount += count;
      return { kind: "journal-page", queryId, page: packJournalPage(runs), callTargets };
    };
    const pages = scanTablePages(table, sources, scan.filters);
    try {
      for (;;) {
        const taken = await gate.run(async () => {
          const { done, value: rows } = await pages.next();
          if (done === true || this.#attempt !== attempt) return undefined;
          return { stored: rows.length === 0 ? undefined : this.#sendPage(toMessage(rows)) };
        });
        if (taken === undefined) return;
        await taken.stored;
        if (this.#attempt !== attempt) return;
        // For journals, read one entry beyond the row limit, because the entry after a call holds
        // the callee's id.
        if (scan.rowsMax !== undefined && rowCount >= scan.rowsMax + (isJournal ? 1 : 0)) return;
        if (rowCount > rowsMax) throw tooManyRows(requested, rowsMax);
      }
    } finally {
      await pages.return(undefined);
    }
  }

  /**
   * Sends a page of rows to the query process and waits for its acknowledgement, so that at most
   * one page is in flight.
   */
  #sendPage(page: ToQueryProcess): Promise<void> {
    this.#attempt?.post(page);
    return new Promise<void>((resolve) => {
      this.#wakeScan = resolve;
    });
  }
}

function tooManyRows(table: AnyTable, rowsMax: number): QueryError {
  const filters = Object.values(table.pushed).map((name) => `${name} = '…'`);
  const hint = filters.length === 0 ? "" : `; add a condition such as ${filters.join(" or ")}`;
  return sqlError(
    "QUERY_FAILED",
    `Resources exhausted: the query reads more than ${rowsMax} rows of ${table.name}${hint}`,
  );
}

function externalError(message: string): string {
  return `External error: ${message}`;
}
