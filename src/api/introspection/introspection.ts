import { existsSync } from "node:fs";
import { operatingSystem } from "#async/operating-system";
import { sleep, withTimeout } from "#async/sleep";
import { backgroundScheduler } from "#async/timers";
import type { Logger } from "#base/logger";
import type { Question } from "#core/filter-words/index";
import type { InvocationFeed, PartitionScanner } from "#runtime/partition/index";
import { bytesOf, type LostWaits } from "#runtime/partition/lost-waits/lost-waits";
import type { RuleBook, SchemaSnapshot } from "#runtime/schema/index";
import type { KeySecrets } from "#security/encryption/index";
import { type View, WHOLE_VIEW } from "#security/permissions/view";
import { limitSources } from "./limit-sources.ts";
import { budgetOf } from "./process/memory-budget.ts";
import { Places } from "./process/places.ts";
import { type Environment, QueryProcess } from "./process/query-process.ts";
import { CANCELLED, notStarted, UNAVAILABLE } from "./process/refusals.ts";
import { type Request, Supervisor } from "./process/supervisor.ts";
import type { LookedUp } from "./queries/look-up.ts";
import { PageGate } from "./queries/page-gate.ts";
import { type QueryAnswer, QueryHandle, type QueryHandleOptions } from "./queries/query-handle.ts";
import {
  CONTENT_TYPES,
  type FoundLost,
  machineMs,
  type QueryFormat,
  type ToSqlIndex,
} from "./queries/worker-protocol.ts";
import { QueryError } from "./query-error.ts";
import { SqlIndexLink } from "./sql-index/index-link.ts";
import { sqlIndexPaths } from "./sql-index/index-paths.ts";
import type { TableSources } from "./table.ts";

/** Queries of one client that run at a time, unless configured. */
const QUERIES_MAX = 4;
/** Further places, which that leaves to other clients. */
const SPARE_PLACES = 2;
/** Queries of one client that wait for others to finish; beyond, a query is refused with 429. */
const QUEUE_MAX = 64;
/** Questions of one client that wait; beyond, one is refused with 429. */
const QUESTIONS_MAX = 64;
/** All clients together may have so many times as many that wait. */
const CLIENTS_FACTOR = 4;
/** The other places are for those who cannot do without an answer. */
const GLANCES_MAX = 32;
/** Statements that the event loop answers by itself at a time. */
const LOOK_UPS_MAX = 64;
const ROWS_MAX = 1_000_000;
const QUERY_TIMEOUT_MS = 60_000;
const IDLE_TIMEOUT_MS = 60_000;
/** A reader that takes nothing for that long loses its place when others wait for one. */
const STALL_TIMEOUT_MS = 5_000;
/** A query for lost waits that takes longer than this gets the progress of the search instead. */
const SEARCH_PATIENCE_MS = 1_000;
/** Between the start of a node that was asked before, and the building of its index. */
const BEGIN_DELAY_MS = 10_000;
/** Between two looks whether so many invocations are there that the index has to be built. */
const LOOK_MS = 30_000;
/** A node that is busier than this has no time for the index yet. */
const BUSY_SHARE = 0.5;
/** Between two looks at readers while others wait. */
const STALL_CHECKS = 5;
/** The client of what the node asks by itself. */
const NODE = "";

/** The SQL index is built from this source. */
export interface SqlIndexSource {
  readonly feed: InvocationFeed;
  readonly folder: string;
  /** Says whether to build the SQL index in advance. Without it, the first query builds it. */
  readonly isLarge?: () => Promise<boolean>;
  /** Between two looks at that. */
  readonly lookMs?: number;
  /** Memory that the engine keeps while no statement runs. */
  readonly bytesMax?: number | undefined;
  /** Where contents are encrypted, it stays in memory up to this many rows, instead of bytes. */
  readonly memoryRowsMax?: number;
  /** How much of the time the event loop is at work; building gives way to a busy one. */
  readonly busyShare?: (() => number) | undefined;
  /** False keeps inputs and results out of the SQL index, as encryption does. */
  readonly searchesPayloads?: boolean;
}

/** What introspection is built from. */
export interface IntrospectionOptions {
  readonly scanner: PartitionScanner;
  readonly schema: () => SchemaSnapshot;
  readonly rules: () => RuleBook;
  /** Version of the server, as tables print it. */
  readonly serverVersion: string;
  readonly logger: Logger;
  /** Contents of users are encrypted on the disk. */
  readonly isSecret?: boolean;
  /** What their keys follow from; undefined as long as there are none. */
  readonly keys?: () => KeySecrets | undefined;
  /**
   * Gives the invocations of this node, and a folder for the SQL index. Without it, every query
   * reads all invocations.
   */
  readonly sqlIndex?: SqlIndexSource | undefined;
  /** Invocations that wait in vain; without it there are none. */
  readonly lostWaits?: LostWaits;
  /** The query process's module; a bundle puts it elsewhere. */
  readonly workerUrl?: URL;
  /** Of the node; the query process gets the few variables that it needs. */
  readonly environment?: Environment | undefined;
  /** Memory of the engine, in bytes; all queries share it. */
  readonly memoryBytesMax?: number;
  /** Rows that one query may read of one table; beyond, it fails. */
  readonly rowsMax?: number;
  /** Queries of one client that run at a time. */
  readonly queriesMax?: number;
  /** A query or question that runs longer is cancelled. */
  readonly queryTimeoutMs?: number;
  /** The query process, with the engine, is released after that long without a query. */
  readonly idleTimeoutMs?: number;
  /** If a client stops reading for that long, its query is ended when others wait. */
  readonly stallTimeoutMs?: number;
}

/** Who asks. */
export interface Asker {
  /** Clients share the places for requests evenly; the node itself when left out. */
  readonly client?: string;
  /** What the answer may show; everything when left out. */
  readonly view?: View;
  /** Ends the request when the client has gone. */
  readonly signal?: AbortSignal | undefined;
}

/** Answers SQL over the state of the cluster. */
export interface Introspection {
  /**
   * Runs one statement. Rows are read, and the answer is made, while it is consumed.
   *
   * @throws QueryError when the statement is refused, or fails before its first row
   */
  query(sql: string, format: QueryFormat, asker?: Asker): Promise<QueryAnswer>;
  /**
   * Answers what pages and commands ask of all invocations, in JSON.
   *
   * @throws QueryError
   */
  ask(question: Question, asker?: Asker): Promise<Uint8Array>;
  /** As `ask`, if the answer is there in a moment; else undefined. Begins no index. */
  glance(question: Question, patienceMs: number): Promise<Uint8Array | undefined>;
  /** Loads the engine, since a client is about to ask. Begins no index. */
  prepare(): void;
  /**
   * Ends the query process with its keys and all that it has read, which may have what nobody may
   * read any more. Queries that run fail; the next one starts another process.
   */
  forget(): void;
  /** How many queries and questions have a place, or wait for one; all 0 at rest. */
  held(): Readonly<Record<string, number>>;
  /** Memory of the query process; 0 while there is none. */
  residentBytes(): number;
  /** Cancels what runs and releases the query process; idempotent. */
  close(): Promise<void>;
}

/** Builds introspection; the engine is loaded with the first query, in a process of its own. */
export function createIntrospection(options: IntrospectionOptions): Introspection {
  return new WorkerIntrospection(options);
}

/** What a statement may show, and where it finds that. */
interface Shown {
  readonly view: View;
  readonly sources: TableSources;
}

class WorkerIntrospection implements Introspection {
  readonly #options: IntrospectionOptions;
  readonly #sources: TableSources;
  readonly #places: Places;
  readonly #gate = new PageGate();
  readonly #sqlIndex: SqlIndexLink | undefined;
  readonly #supervisor: Supervisor;
  #processCount = 0;
  #beginTimer: NodeJS.Timeout | undefined;
  #lookTimer: NodeJS.Timeout | undefined;
  #lookUpCount = 0;
  #isClosed = false;

  constructor(options: IntrospectionOptions) {
    this.#options = options;
    const { scanner, schema, rules, queriesMax = QUERIES_MAX } = options;
    this.#places = new Places({ inAll: queriesMax + SPARE_PLACES, perClient: queriesMax });
    this.#sources = { scanner, schema, rules };
    const { sqlIndex, logger } = options;
    const post = (message: ToSqlIndex): void => this.#supervisor.post(message);
    const { keys } = options;
    this.#sqlIndex = sqlIndex && new SqlIndexLink({ ...sqlIndex, logger, keys, post });
    this.#supervisor = this.#supervise();
    // Clients have sent queries to the process before this one, and will send more.
    if (sqlIndex !== undefined && sqlIndexPaths(sqlIndex.folder).some((path) => existsSync(path))) {
      this.#beginTimer = setTimeout(() => this.#beginSqlIndex(), BEGIN_DELAY_MS).unref();
    } else this.#sqlIndex?.forget();
    if (sqlIndex?.isLarge !== undefined)
      this.#watchSize(sqlIndex.isLarge, sqlIndex.lookMs ?? LOOK_MS);
  }

  #supervise(): Supervisor {
    const { serverVersion, logger, sqlIndex, isSecret = false } = this.#options;
    const { memoryBytesMax: engineBytes, idleTimeoutMs = IDLE_TIMEOUT_MS } = this.#options;
    const limitBytes = operatingSystem.memoryLimitBytes();
    const budget = budgetOf({ engineBytes, indexBytes: sqlIndex?.bytesMax, isSecret, limitBytes });
    const { memoryBytesMax } = budget;
    const settings = {
      serverVersion,
      ...budget,
      folder: sqlIndex?.folder,
      isSecret,
      memoryRowsMax: sqlIndex?.memoryRowsMax ?? budget.memoryRowsMax,
      searchesPayloads: sqlIndex?.searchesPayloads !== false,
    };
    return new Supervisor({
      spawn: (told, mayResume) => {
        const url =
          this.#options.workerUrl ?? new URL("./queries/query-worker.ts", import.meta.url);
        const isReplacement = this.#processCount++ > 0 && mayResume;
        return new QueryProcess({
          url,
          environment: this.#options.environment ?? {},
          settings: { ...settings, mayResume, isReplacement },
          ...told,
        });
      },
      timeoutMs: this.#timeoutMs,
      memoryBytesMax,
      idleTimeoutMs,
      logger,
      sqlIndex: this.#sqlIndex,
    });
  }

  get #timeoutMs(): number {
    return this.#options.queryTimeoutMs ?? QUERY_TIMEOUT_MS;
  }

  #beginSqlIndex(): void {
    this.ask({ kind: "summary" }).catch(() => undefined);
  }

  /** Builds a large SQL index when the node is not busy, and keeps it even without queries. */
  #watchSize(isLarge: () => Promise<boolean>, lookMs: number): void {
    let before = performance.eventLoopUtilization();
    this.#lookTimer = setInterval(async () => {
      const now = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(now, before);
      before = now;
      const isFollowing = this.#sqlIndex?.isFollowing === true;
      if (!isFollowing && utilization > BUSY_SHARE) return;
      if (!(await isLarge().catch(() => false)) || this.#isClosed) return;
      if (isFollowing) this.#sqlIndex?.keep();
      else this.#beginSqlIndex();
    }, lookMs).unref();
  }

  async query(sql: string, format: QueryFormat, asker: Asker = {}): Promise<QueryAnswer> {
    const { client = NODE, view = WHOLE_VIEW, signal } = asker;
    const sources = { ...limitSources(this.#sources, view.limits), revealsSecrets: view.seesAudit };
    const shown = { view, sources };
    const { statement, pieces } = await this.#lookUp(sql, format, shown);
    if (pieces === undefined) return this.#run({ client, statement, format, ...shown }, signal);
    const whole = Buffer.concat(pieces);
    return { contentType: CONTENT_TYPES[format], chunks: each([whole]), whole };
  }

  async #lookUp(sql: string, format: QueryFormat, shown: Shown): Promise<LookedUp> {
    if (this.#isClosed || this.#lookUpCount >= LOOK_UPS_MAX) return { statement: sql };
    this.#lookUpCount++;
    try {
      const { lookUp } = await import("./queries/look-up.ts");
      const facts = { serverVersion: this.#options.serverVersion };
      return await lookUp(sql, format, { facts, ...shown });
    } catch (error) {
      if (error instanceof QueryError) throw error;
      // The query process meets the same failure, and has words for it.
      return { statement: sql };
    } finally {
      this.#lookUpCount--;
    }
  }

  async #run(
    asked: Shown & Pick<QueryHandleOptions, "client" | "statement" | "format">,
    signal: AbortSignal | undefined,
  ): Promise<QueryAnswer> {
    if (this.#isClosed) throw UNAVAILABLE;
    const endPlace = await this.#takePlace(asked.client, signal);
    const handle: QueryHandle = new QueryHandle({
      ...asked,
      facts: { serverVersion: this.#options.serverVersion },
      rowsMax: this.#options.rowsMax ?? ROWS_MAX,
      gate: this.#gate,
      onLeft: () => this.#supervisor.cancel(handle, CANCELLED),
      onGone: endPlace,
    });
    this.#hand(handle, signal);
    return handle.answer();
  }

  /** Gives a request to the query process, for as long as its client is there. */
  #hand(request: Request, signal: AbortSignal | undefined): void {
    if (this.#isClosed || signal?.aborted) {
      request.fail(this.#isClosed ? UNAVAILABLE : CANCELLED);
      request.onGone();
      return;
    }
    this.#supervisor.run(request, signal);
  }

  async ask(question: Question, asker: Asker = {}): Promise<Uint8Array> {
    if (this.#isClosed || this.#sqlIndex === undefined) throw UNAVAILABLE;
    const { client = NODE, view, signal } = asker;
    const askedAtMs = machineMs();
    const lost = isAboutLost(question) ? await this.#findLost() : undefined;
    const waiting = this.#supervisor.requests("question");
    if (
      isTooMany(
        waiting.filter((each) => each.client === client).length,
        waiting.length,
        QUESTIONS_MAX,
      )
    ) {
      throw new QueryError("TOO_MANY_REQUESTS", "Too many ask for lists of invocations");
    }
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const asked = { question, client, limits: view?.limits, askedAtMs, lost };
    const request: Request = {
      kind: "question",
      client,
      isRepeatable: true,
      start: (queryId, post) => post({ kind: "question", queryId, ...asked }),
      accept(message) {
        if (message.kind === "answer") resolve(message.bytes);
        if (message.kind !== "failed") return;
        reject(new QueryError(message.failure.code, message.failure.message));
      },
      fail: reject,
      onGone: () => undefined,
    };
    this.#hand(request, signal);
    return promise;
  }

  async #findLost(): Promise<FoundLost> {
    const { lostWaits } = this.#options;
    if (lostWaits === undefined) return { ids: new Uint8Array(0), part: 1 };
    const { ids, part } = await lostWaits.find(sleep(backgroundScheduler, SEARCH_PATIENCE_MS));
    return { ids: bytesOf(ids), part };
  }

  async glance(question: Question, patienceMs: number): Promise<Uint8Array | undefined> {
    if (this.#sqlIndex?.isFollowing !== true) return undefined;
    if (this.#supervisor.requests("question").length >= GLANCES_MAX) return undefined;
    const answer = this.ask(question).catch(() => undefined);
    return withTimeout(backgroundScheduler, patienceMs, answer);
  }

  prepare(): void {
    if (!this.#isClosed) this.#supervisor.prepare();
  }

  forget(): void {
    if (this.#processCount === 0) return;
    void this.#supervisor.stop();
    this.#sqlIndex?.forget();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#beginTimer);
    clearInterval(this.#lookTimer);
    // Waiting queries get a place now, and fail because there are no answers any more.
    await this.#supervisor.stop();
  }

  residentBytes(): number {
    return this.#supervisor.residentBytes();
  }

  held(): Readonly<Record<string, number>> {
    return {
      queries: this.#places.runningCount,
      openQueries: this.#supervisor.requests("statement").length,
      waitingQueries: this.#places.waitingCount,
      lookUps: this.#lookUpCount,
      questions: this.#supervisor.requests("question").length,
    };
  }

  /** Waits for the place of a query that ends; refuses when too many wait already. */
  async #takePlace(client: string, signal: AbortSignal | undefined): Promise<() => void> {
    const places = this.#places;
    if (!places.isFullFor(client)) return places.take(client);
    if (isTooMany(places.countWaiting(client), places.waitingCount, QUEUE_MAX)) {
      throw new QueryError("TOO_MANY_REQUESTS", "Rate limited");
    }
    const stallMs = this.#options.stallTimeoutMs ?? STALL_TIMEOUT_MS;
    const timer = setInterval(() => {
      const handles = this.#supervisor.requests("statement") as readonly QueryHandle[];
      const stalled = handles.find((handle) => handle.isStalled(stallMs));
      if (stalled !== undefined) this.#supervisor.cancel(stalled, CANCELLED);
    }, stallMs / STALL_CHECKS);
    // Those that run have ended by then, unless they wait for the index.
    const late = new AbortController();
    const lateTimer = setTimeout(() => late.abort(), 2 * this.#timeoutMs);
    try {
      return await places.take(client, AbortSignal.any([late.signal, ...(signal ? [signal] : [])]));
    } catch {
      throw late.signal.aborted ? notStarted(this.#timeoutMs) : CANCELLED;
    } finally {
      clearInterval(timer);
      clearTimeout(lateTimer);
    }
  }
}

function isTooMany(ofClient: number, ofAll: number, most: number): boolean {
  return ofClient >= most || ofAll >= CLIENTS_FACTOR * most;
}

function isAboutLost(question: Question): boolean {
  if (!("terms" in question)) return false;
  return question.terms.some((term) => term.field === "waits" && term.values.includes("lost"));
}

async function* each(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}
