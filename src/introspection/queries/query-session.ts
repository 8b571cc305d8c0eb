import type { DuckDBResult } from "@duckdb/node-api";
import type { View } from "#access/view";
import type { ResultColumn } from "../dialect/index.ts";
import { JournalDecoder, type JournalRow } from "../journal-decoder.ts";
import type { Mirror, MirrorProgress } from "../mirror/mirror.ts";
import { selectFromMirror } from "../mirror/mirror-columns.ts";
import { MIRROR_TABLE } from "../mirror/mirror-store.ts";
import { QueryError, type QueryFailure, toQueryFailure } from "../query-error.ts";
import { encodeRows } from "../results/encode-rows.ts";
import { chunksIn, type RowChunk } from "../results/row-chunk.ts";
import { type Cell, isWholeKey } from "../table.ts";
import { unpackJournal } from "./journal-page.ts";
import { isWorthKeeping } from "./kept-journals.ts";
import { valuesOf } from "./pages.ts";
import { type PointRead, planPointRead, selectRows } from "./point-read.ts";
import type { QueryDatabase, QueryDatabases } from "./query-database.ts";
import { columnsOf, sourceOf, type TableScan, tableNamed } from "./scan-plan.ts";
import { type PreparedStatement, prepareStatement } from "./statement.ts";
import {
  CONTENT_TYPES,
  type FromWorker,
  type QueryFormat,
  type ToWorker,
  type WorkerSettings,
} from "./worker-protocol.ts";

const INTERRUPT_EVERY_MS = 50;

/** What a session needs, beside its statement. */
export interface Surroundings {
  /** What its answer may show. */
  readonly view: View;
  readonly settings: WorkerSettings;
  readonly databases: QueryDatabases;
  /** Without one, all tables are filled with rows that the event loop reads. */
  readonly mirror: Mirror | undefined;
  readonly send: (message: FromWorker) => void;
}

/** What the event loop tells a query that runs. */
export type ToSession = Exclude<
  Extract<ToWorker, { readonly queryId: number }>,
  { readonly kind: "query" }
>;

type ScanMessage = Exclude<ToSession, { readonly kind: "cancel" | "chunk-taken" }>;

/** One query in the query thread: plans, fills tables, runs, encodes. */
export class QuerySession {
  readonly #queryId: number;
  readonly #settings: WorkerSettings;
  readonly #view: View;
  readonly #databases: QueryDatabases;
  readonly #mirror: Mirror | undefined;
  readonly #send: (message: FromWorker) => void;
  readonly #inbox: ScanMessage[] = [];
  #wakeScan: () => void = () => undefined;
  #wakeChunk: () => void = () => undefined;
  #isCancelled = false;
  #isTimedOut = false;
  #isOver = false;
  #hasStarted = false;
  #interruptTimer: NodeJS.Timeout | undefined;
  #database: QueryDatabase | undefined;
  /** Resolves when the client has taken the last chunk. */
  #taken: Promise<void> | undefined;

  constructor(queryId: number, { settings, databases, mirror, send, view }: Surroundings) {
    this.#view = view;
    this.#queryId = queryId;
    this.#databases = databases;
    this.#mirror = mirror;
    this.#settings = settings;
    this.#send = send;
  }

  /** Takes a message of the event loop. */
  accept(message: ToSession): void {
    if (message.kind === "cancel") this.cancel();
    else if (message.kind === "chunk-taken") this.#wakeChunk();
    else {
      this.#inbox.push(message);
      this.#wakeScan();
    }
  }

  /** Stops as soon as possible; the answer goes nowhere. */
  cancel(): void {
    // The timer would keep the thread.
    if (this.#isOver) return;
    this.#isCancelled = true;
    this.#wakeScan();
    this.#wakeChunk();
    this.#database?.interrupt();
    // A statement that is only about to run would not notice a single interruption.
    this.#interruptTimer ??= setInterval(() => this.#database?.interrupt(), INTERRUPT_EVERY_MS);
  }

  /** Runs the statement and reports its end; never rejects. */
  async run(statement: string | PreparedStatement, format: QueryFormat): Promise<void> {
    let isDone = false;
    let indexedRows = 0;
    const timer = setTimeout(() => {
      const { state, rows } = this.#mirror?.progress ?? IDLE;
      // The time of a query begins when the index is there, as long as that grows.
      if (state === "building" && rows > indexedRows) {
        indexedRows = rows;
        timer.refresh();
        return;
      }
      this.#isTimedOut = true;
      this.cancel();
    }, this.#settings.queryTimeoutMs);
    try {
      const read =
        typeof statement === "string"
          ? prepareStatement(statement, Date.now(), this.#view)
          : statement;
      await this.#answerSoundly(read, format);
      isDone = true;
      this.#send({ kind: "end", queryId: this.#queryId });
    } catch (error) {
      const failure = this.#isTimedOut ? this.#timeout() : toQueryFailure(error, withoutLine);
      this.#send({ kind: "failed", queryId: this.#queryId, failure });
    } finally {
      this.#isOver = true;
      clearTimeout(timer);
      clearInterval(this.#interruptTimer);
      const isSound = isDone && !this.#isCancelled;
      if (this.#database !== undefined) await this.#databases.giveBack(this.#database, isSound);
    }
  }

  #timeout(): QueryFailure {
    const { state, part, rows } = this.#mirror?.progress ?? IDLE;
    if (state !== "building") return TIMED_OUT;
    const progress = `${Math.floor(part * 100)} %, ${rows} rows`;
    const message = `Invocations are being indexed for SQL (${progress}); ask again in a minute`;
    return toQueryFailure(new Error(`Resources exhausted: ${message}`), withoutLine);
  }

  /** Answers once more if the mirror was damaged, which is built again then. */
  async #answerSoundly(statement: PreparedStatement, format: QueryFormat): Promise<void> {
    try {
      await this.#answer(statement, format);
    } catch (error) {
      if (this.#hasStarted || !(await this.#mirror?.giveUpDamaged(error))) throw error;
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
    for (const scan of statement.scans) {
      if (isMirrored(scan) && (await this.#refreshMirror())) await this.#showMirror(database, scan);
      else if (!(await this.#showKept(database, scan))) await this.#fill(database, scan);
    }
    if (this.#isCancelled) throw CANCELLED;
    const { sql, columns, isExplained, reading } = statement;
    const result = await database.run(isExplained ? `EXPLAIN ${sql}` : sql, reading.hasLongSteps);
    await this.#sendRows(chunksOf(database, result), columns, format);
  }

  /** Rows as the stores have them. */
  async *#readPoints(read: PointRead): AsyncGenerator<RowChunk> {
    let left = read.rowsMax;
    for await (const cells of this.#cellsOf(read.scan, "once")) {
      const rows = selectRows(read, cells, left);
      if (rows !== undefined) yield rows;
      left -= rows?.[0]?.length ?? 0;
      if (left === 0) return;
    }
  }

  /** Journals are no reason to build a mirror. With encryption, tables cannot spill to disk. */
  #keeps(scan: TableScan): boolean {
    const isForAll = this.#view.limits === undefined && !this.#settings.isSecret;
    return isForAll && this.#mirror?.progress.state === "ready" && isWorthKeeping(scan);
  }

  async #showKept(database: QueryDatabase, scan: TableScan): Promise<boolean> {
    if (!this.#keeps(scan) || !(await this.#refreshMirror())) return false;
    return database.keepJournals(scan, (name, part) => this.#readInto(database, name, part));
  }

  /** True once the mirror has all that was applied before. */
  async #refreshMirror(): Promise<boolean> {
    const isCancelled = new Promise<void>((resolve) => {
      this.#wakeScan = resolve;
    });
    // One that has failed begins anew. Without one, the stores answer, if there are few rows.
    const refresh = () => this.#mirror?.refresh();
    const isFresh = refresh()
      ?.catch(refresh)
      .catch(() => false);
    const canAnswer = await Promise.race([isFresh, isCancelled]);
    if (this.#isCancelled) throw CANCELLED;
    return canAnswer === true;
  }

  /** Lets a table be a view of the mirror. */
  async #showMirror(database: QueryDatabase, scan: TableScan): Promise<void> {
    const { serverVersion: version } = this.#settings;
    const { derived } = tableNamed(scan.table);
    const { queueNumbers } = scan;
    const { limits } = this.#view;
    const selection = { from: MIRROR_TABLE, version, queueNumbers, limits };
    const rows = selectFromMirror(sourceOf(scan), selection);
    await database.createView(scan.table, derived?.select(`(${rows})`) ?? rows);
  }

  async #fill(database: QueryDatabase, scan: TableScan): Promise<void> {
    const { derived } = tableNamed(scan.table);
    const name = derived === undefined ? scan.table : `source of ${scan.table}`;
    await database.createTable(name, columnsOf(scan));
    await this.#readInto(database, name, scan);
    if (derived !== undefined) {
      await database.createView(scan.table, derived.select(`"${name}"`));
    }
  }

  async #readInto(database: QueryDatabase, name: string, scan: TableScan): Promise<void> {
    const filler = await database.appendTo(name, columnsOf(scan));
    for await (const cells of this.#cellsOf(scan, "kept")) filler.append(cells);
    filler.finish();
  }

  /**
   * Values that the event loop reads, page by page and by column.
   *
   * @param use "once" if the caller is done with a page when it asks for the next one
   */
  async *#cellsOf(scan: TableScan, use: "once" | "kept"): AsyncGenerator<readonly Cell[][]> {
    const queryId = this.#queryId;
    const facts = { serverVersion: this.#settings.serverVersion };
    const decoder = scan.entries && new JournalDecoder(scan.entries);
    const columns = columnsOf(scan);
    function* decoded(pages: Iterable<readonly JournalRow[]> = []): Iterable<readonly Cell[][]> {
      for (const rows of pages) {
        if (use === "once") decoder?.writer.rewind();
        yield valuesOf(columns, rows as readonly never[], facts);
      }
    }
    this.#send({ kind: "scan", queryId, scan });
    for (;;) {
      const message = await this.#nextScanMessage();
      if (message.kind === "scan-failed") throw failureOf(message);
      if (message.kind === "scan-end") break;
      // The event loop reads the next page while this one is stored.
      this.#send({ kind: "page-taken", queryId });
      if (message.kind === "page") yield message.columns;
      else yield* decoded(decoder?.decode(unpackJournal(message.page), message.callTargets));
    }
    yield* decoded(decoder?.finish());
  }

  async #nextScanMessage(): Promise<ScanMessage> {
    for (;;) {
      if (this.#isCancelled) throw CANCELLED;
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
    for await (const bytes of encodeRows(chunks, columns, format)) {
      // The next chunk is made while this one is on its way.
      await this.#whenTaken();
      this.#taken = new Promise<void>((resolve) => {
        this.#wakeChunk = resolve;
      });
      this.#send({ kind: "chunk", queryId: this.#queryId, bytes });
    }
    await this.#whenTaken();
  }

  async #whenTaken(): Promise<void> {
    await this.#taken;
    if (this.#isCancelled) throw CANCELLED;
  }
}

/** Rows that are named by their ids, or found by their keys, are read from the stores. */
function isMirrored(scan: TableScan): boolean {
  const { mirrored, isReadByKey } = sourceOf(scan);
  const isNamed = scan.filters.every(
    (filter) => filter.invocationId !== undefined || (isReadByKey === true && isWholeKey(filter)),
  );
  return mirrored !== undefined && !isNamed;
}

async function* chunksOf(database: QueryDatabase, result: DuckDBResult): AsyncGenerator<RowChunk> {
  for (;;) {
    const chunk = await database.fetch(result);
    if (chunk === null || chunk.rowCount === 0) return;
    yield* chunksIn(chunk);
  }
}

/** The first rows are fetched before the answer starts, so that most failures have a status. */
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

const IDLE: MirrorProgress = { state: "off", part: 0, rows: 0 };
const CANCELLED = new QueryError("QUERY_FAILED", "The query was cancelled");
const TIMED_OUT: QueryFailure = {
  code: "QUERY_FAILED",
  message: "Datafusion error: Resources exhausted: the query took too long and was cancelled",
};

/** The engine shows the line of the statement where it failed, which clients do not expect. */
function withoutLine(message: string): string {
  return message.split("\n\nLINE ", 1)[0] ?? message;
}
