import { existsSync } from "node:fs";
import { operatingSystem } from "#async/operating-system";
import { sleep, withTimeout } from "#async/sleep";
import { backgroundScheduler } from "#async/timers";
import type { Logger } from "#base/logger";
import type { IndexQuery } from "#core/filter-words/index";
import type { PartitionScanner, SqlIndexFeed } from "#runtime/partition/index";
import { encodeInvocationIds, type LostWaitsCache } from "#runtime/partition/lost-waits/lost-waits";
import type { RuleDocument, SchemaSnapshot } from "#runtime/schema/index";
import type { KeySecrets } from "#security/encryption/index";
import { type ClientVisibility, UNRESTRICTED_VISIBILITY } from "#security/permissions/view";
import { queryMemoryBudgetOf } from "./process/memory-budget.ts";
import { type ProcessEnvironment, QueryProcess } from "./process/query-process.ts";
import {
  QUERY_CANCELLED_ERROR,
  QUERY_UNAVAILABLE_ERROR,
  queueTimeoutError,
} from "./process/refusals.ts";
import { RequestSlots } from "./process/request-slots.ts";
import { QuerySupervisor, type SupervisedRequest } from "./process/supervisor.ts";
import type { PointQueryResult } from "./queries/look-up.ts";
import { PageReadGate } from "./queries/page-gate.ts";
import {
  QueryHandle,
  type QueryHandleOptions,
  type StreamedQueryResponse,
} from "./queries/query-handle.ts";
import {
  CONTENT_TYPES,
  type LostWaitInvocations,
  machineMonotonicMs,
  type QueryFormat,
  type ToSqlIndex,
} from "./queries/worker-protocol.ts";
import { QueryError } from "./query-error.ts";
import { restrictTableSources } from "./restrict-sources.ts";
import { SqlIndexLink } from "./sql-index/index-link.ts";
import { sqlIndexPaths } from "./sql-index/index-paths.ts";
import type { TableSources } from "./table.ts";

/** The default number of concurrent queries per client. */
const QUERIES_MAX = 4;
/** Extra query slots, which stay available to other clients when one client uses all of its own. */
const SPARE_SLOTS = 2;
/** Maximum number of queued queries per client. Further queries are refused with 429. */
const QUEUE_MAX = 64;
/** Maximum number of pending list queries per client. Further list queries are refused with 429. */
const LIST_QUERIES_MAX = 64;
/** The queue limits for all clients together are this multiple of the limits per client. */
const CLIENTS_FACTOR = 4;
/**
 * Best-effort list queries (`glance`) give up when this many list queries are pending, to leave
 * capacity for the other queries.
 */
const GLANCES_MAX = 32;
/**
 * Maximum number of concurrent statements that the event loop answers without the query process.
 */
const LOOK_UPS_MAX = 64;
const ROWS_MAX = 1_000_000;
const QUERY_TIMEOUT_MS = 60_000;
const IDLE_TIMEOUT_MS = 60_000;
/**
 * A query whose client reads nothing for this long is cancelled if other queries are waiting for a
 * slot.
 */
const STALL_TIMEOUT_MS = 5_000;
/**
 * How long a query with the filter `waits:lost` waits for its results: the invocations that a
 * restore from backup has left stuck. After that, the query returns the progress of the search.
 */
const SEARCH_TIMEOUT_MS = 1_000;
/**
 * If a node served queries before it restarted, it starts building its SQL index this long after
 * startup.
 */
const BEGIN_DELAY_MS = 10_000;
/**
 * The interval for checking whether the node has enough invocations to build the index in advance.
 */
const SIZE_CHECK_INTERVAL_MS = 30_000;
/** The index is not built in advance while the event loop's utilization is above this. */
const BUSY_SHARE = 0.5;
/** The number of checks for stalled clients per stall timeout, while queries are waiting. */
const STALL_CHECKS = 5;
/** The client name for the node's own queries. */
const NODE = "";

/**
 * The inputs of the SQL index: the feed of invocation changes, the folder for its files, and its
 * limits.
 */
export interface SqlIndexSource {
  readonly feed: SqlIndexFeed;
  readonly folder: string;
  /**
   * Resolves to true if the node has so many invocations that the SQL index should be built in
   * advance. Otherwise the first query builds the index.
   */
  readonly isLarge?: () => Promise<boolean>;
  /** Milliseconds between two calls of `isLarge`. */
  readonly lookMs?: number;
  /** The most memory, in bytes, that DuckDB keeps while no statement runs. */
  readonly bytesMax?: number | undefined;
  /**
   * Maximum number of rows that the SQL index holds in memory when encryption keeps it off the
   * disk. It then applies instead of `bytesMax`.
   */
  readonly memoryRowsMax?: number;
  /**
   * Returns the share of time that the event loop is busy. Building the index slows down when it is
   * high.
   */
  readonly busyShare?: (() => number) | undefined;
  /**
   * Whether the SQL index stores inputs and results for text search. With encryption it never does.
   */
  readonly searchesPayloads?: boolean;
}

export interface IntrospectionOptions {
  readonly scanner: PartitionScanner;
  readonly schema: () => SchemaSnapshot;
  readonly rules: () => RuleDocument;
  /** Version of the server, as tables print it. */
  readonly serverVersion: string;
  readonly logger: Logger;
  /** True if user data is encrypted on disk. */
  readonly isSecret?: boolean;
  /**
   * Returns the secrets from which the encryption keys are derived, or undefined while there are
   * none.
   */
  readonly keys?: () => KeySecrets | undefined;
  /**
   * The change feed and the folder for the SQL index. If undefined, there is no index, and every
   * query scans all invocations.
   */
  readonly sqlIndex?: SqlIndexSource | undefined;
  /**
   * Finds invocations that are stuck because a restore from backup has lost what they wait for. If
   * unset, queries find no such invocations.
   */
  readonly lostWaits?: LostWaitsCache;
  /** The query process's module; a bundle puts it elsewhere. */
  readonly workerUrl?: URL;
  /** The node's environment. The query process gets only the few variables that it needs. */
  readonly environment?: ProcessEnvironment | undefined;
  /** Memory of the engine, in bytes; all queries share it. */
  readonly memoryBytesMax?: number;
  /** The number of nodes that share the memory limit of the container. */
  readonly nodeCount?: number;
  /**
   * Maximum number of rows that one query may read from one table. A query that reads more fails.
   */
  readonly rowsMax?: number;
  /** Maximum number of concurrent queries per client. */
  readonly queriesMax?: number;
  /** A statement or list query that runs longer is cancelled. */
  readonly queryTimeoutMs?: number;
  /** The query process, with the engine, is stopped after this long without a query. */
  readonly idleTimeoutMs?: number;
  /**
   * If a client stops reading for this long, its query is cancelled when other queries are waiting.
   */
  readonly stallTimeoutMs?: number;
}

/** The caller of a query. */
export interface QueryCaller {
  /**
   * Identifies the client, since clients share the query slots evenly. The default is the node
   * itself.
   */
  readonly client?: string;
  /** The data that the result may show. The default is everything. */
  readonly view?: ClientVisibility;
  /** Ends the request when the client has gone. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Answers SQL statements and list queries over the state of the cluster, for the admin API.
 *
 * Short lookups by id or key run on the node's event loop. Everything else goes to the query
 * process, which holds the engine and the SQL index.
 */
export interface Introspection {
  /**
   * Runs one statement. Rows are read and encoded as the caller consumes the result.
   *
   * @throws QueryError when the statement is refused, or fails before its first row
   */
  query(sql: string, format: QueryFormat, caller?: QueryCaller): Promise<StreamedQueryResponse>;
  /**
   * Answers a list query of the console or the CLI about all invocations, in JSON.
   *
   * @throws QueryError
   */
  ask(query: IndexQuery, caller?: QueryCaller): Promise<Uint8Array>;
  /**
   * Answers a list query on a best-effort basis: resolves to undefined if it fails or times out.
   * Never starts building the index.
   */
  glance(query: IndexQuery, timeoutMs: number): Promise<Uint8Array | undefined>;
  /** Loads the engine ahead of an expected query. Does not start building the index. */
  prepare(): void;
  /**
   * Stops the query process, so that no copies of erased data or encryption keys remain in it.
   * Running queries fail, and the next query starts a new process.
   */
  forget(): void;
  /** Returns the counts of running and waiting queries. All are 0 when the node is idle. */
  held(): Readonly<Record<string, number>>;
  /** Memory of the query process; 0 while there is none. */
  residentBytes(): number;
  /** Cancels running queries and stops the query process. It is idempotent. */
  close(): Promise<void>;
}

/** Creates the introspection service. The first query loads the engine, in a separate process. */
export function createIntrospection(options: IntrospectionOptions): Introspection {
  return new WorkerIntrospection(options);
}

/** The data that a statement may show, and the sources from which it reads that data. */
interface VisibleData {
  readonly view: ClientVisibility;
  readonly sources: TableSources;
}

class WorkerIntrospection implements Introspection {
  readonly #options: IntrospectionOptions;
  readonly #sources: TableSources;
  readonly #slots: RequestSlots;
  readonly #gate = new PageReadGate();
  readonly #sqlIndex: SqlIndexLink | undefined;
  readonly #supervisor: QuerySupervisor;
  #processCount = 0;
  #beginTimer: NodeJS.Timeout | undefined;
  #sizeCheckTimer: NodeJS.Timeout | undefined;
  #lookUpCount = 0;
  #isClosed = false;

  constructor(options: IntrospectionOptions) {
    this.#options = options;
    const { scanner, schema, rules, queriesMax = QUERIES_MAX } = options;
    this.#slots = new RequestSlots({ inAll: queriesMax + SPARE_SLOTS, perClient: queriesMax });
    this.#sources = { scanner, schema, rules };
    const { sqlIndex, logger } = options;
    const post = (message: ToSqlIndex): void => this.#supervisor.post(message);
    const { keys } = options;
    this.#sqlIndex = sqlIndex && new SqlIndexLink({ ...sqlIndex, logger, keys, post });
    this.#supervisor = this.#supervise();
    // An SQL index file on disk means that clients sent queries before the restart. Expect more,
    // and start the index after a delay.
    if (sqlIndex !== undefined && sqlIndexPaths(sqlIndex.folder).some((path) => existsSync(path))) {
      this.#beginTimer = setTimeout(() => this.#beginSqlIndex(), BEGIN_DELAY_MS).unref();
    } else this.#sqlIndex?.forget();
    if (sqlIndex?.isLarge !== undefined)
      this.#watchSize(sqlIndex.isLarge, sqlIndex.lookMs ?? SIZE_CHECK_INTERVAL_MS);
  }

  #supervise(): QuerySupervisor {
    const { serverVersion, logger, sqlIndex, isSecret = false } = this.#options;
    const { memoryBytesMax: engineBytes, idleTimeoutMs = IDLE_TIMEOUT_MS } = this.#options;
    const limitBytes = operatingSystem.memoryLimitBytes();
    const budget = queryMemoryBudgetOf({
      engineBytes,
      indexBytes: sqlIndex?.bytesMax,
      isSecret,
      limitBytes,
      nodeCount: this.#options.nodeCount,
    });
    const { memoryBytesMax } = budget;
    const settings = {
      serverVersion,
      ...budget,
      folder: sqlIndex?.folder,
      isSecret,
      memoryRowsMax: sqlIndex?.memoryRowsMax ?? budget.memoryRowsMax,
      searchesPayloads: sqlIndex?.searchesPayloads !== false,
    };
    return new QuerySupervisor({
      spawn: (callbacks, mayResume) => {
        const url =
          this.#options.workerUrl ?? new URL("./queries/query-worker.ts", import.meta.url);
        const isReplacement = this.#processCount++ > 0 && mayResume;
        return new QueryProcess({
          url,
          environment: this.#options.environment ?? {},
          settings: { ...settings, mayResume, isReplacement },
          ...callbacks,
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
    this.#sizeCheckTimer = setInterval(async () => {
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

  async query(
    sql: string,
    format: QueryFormat,
    caller: QueryCaller = {},
  ): Promise<StreamedQueryResponse> {
    const { client = NODE, view = UNRESTRICTED_VISIBILITY, signal } = caller;
    const sources = {
      ...restrictTableSources(this.#sources, view.limits),
      revealsSecrets: view.seesAudit,
    };
    const shown = { view, sources };
    const { statement, pieces } = await this.#lookUp(sql, format, shown);
    if (pieces === undefined) return this.#run({ client, statement, format, ...shown }, signal);
    const whole = Buffer.concat(pieces);
    return { contentType: CONTENT_TYPES[format], chunks: each([whole]), whole };
  }

  async #lookUp(sql: string, format: QueryFormat, shown: VisibleData): Promise<PointQueryResult> {
    if (this.#isClosed || this.#lookUpCount >= LOOK_UPS_MAX) return { statement: sql };
    this.#lookUpCount++;
    try {
      const { tryPointQuery } = await import("./queries/look-up.ts");
      const tableContext = { serverVersion: this.#options.serverVersion };
      return await tryPointQuery(sql, format, { tableContext, ...shown });
    } catch (error) {
      if (error instanceof QueryError) throw error;
      // On an unexpected error, hand the statement to the query process, which hits the same error
      // and reports it properly.
      return { statement: sql };
    } finally {
      this.#lookUpCount--;
    }
  }

  async #run(
    params: VisibleData & Pick<QueryHandleOptions, "client" | "statement" | "format">,
    signal: AbortSignal | undefined,
  ): Promise<StreamedQueryResponse> {
    if (this.#isClosed) throw QUERY_UNAVAILABLE_ERROR;
    const freeSlot = await this.#acquireSlot(params.client, signal);
    const handle: QueryHandle = new QueryHandle({
      ...params,
      tableContext: { serverVersion: this.#options.serverVersion },
      rowsMax: this.#options.rowsMax ?? ROWS_MAX,
      gate: this.#gate,
      onLeft: () => this.#supervisor.cancel(handle, QUERY_CANCELLED_ERROR),
      onGone: freeSlot,
    });
    this.#dispatch(handle, signal);
    return handle.answer();
  }

  /** Passes a request to the query process. The request is cancelled if its client disconnects. */
  #dispatch(request: SupervisedRequest, signal: AbortSignal | undefined): void {
    if (this.#isClosed || signal?.aborted) {
      request.fail(this.#isClosed ? QUERY_UNAVAILABLE_ERROR : QUERY_CANCELLED_ERROR);
      request.onGone();
      return;
    }
    this.#supervisor.run(request, signal);
  }

  async ask(query: IndexQuery, caller: QueryCaller = {}): Promise<Uint8Array> {
    if (this.#isClosed || this.#sqlIndex === undefined) throw QUERY_UNAVAILABLE_ERROR;
    const { client = NODE, view, signal } = caller;
    const requestedAtMs = machineMonotonicMs();
    const lost = isAboutLost(query) ? await this.#findLost() : undefined;
    const waiting = this.#supervisor.requests("question");
    if (
      isTooMany(
        waiting.filter((each) => each.client === client).length,
        waiting.length,
        LIST_QUERIES_MAX,
      )
    ) {
      throw new QueryError("TOO_MANY_REQUESTS", "Too many ask for lists of invocations");
    }
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const params = {
      question: query,
      client,
      limits: view?.limits,
      askedAtMs: requestedAtMs,
      lost,
    };
    const request: SupervisedRequest = {
      kind: "question",
      client,
      isRepeatable: true,
      start: (queryId, post) => post({ kind: "question", queryId, ...params }),
      accept(message) {
        if (message.kind === "answer") resolve(message.bytes);
        if (message.kind !== "failed") return;
        reject(new QueryError(message.failure.code, message.failure.message));
      },
      fail: reject,
      onGone: () => undefined,
    };
    this.#dispatch(request, signal);
    return promise;
  }

  async #findLost(): Promise<LostWaitInvocations> {
    const { lostWaits } = this.#options;
    if (lostWaits === undefined) return { ids: new Uint8Array(0), part: 1 };
    const { ids, part } = await lostWaits.find(sleep(backgroundScheduler, SEARCH_TIMEOUT_MS));
    return { ids: encodeInvocationIds(ids), part };
  }

  async glance(query: IndexQuery, timeoutMs: number): Promise<Uint8Array | undefined> {
    if (this.#sqlIndex?.isFollowing !== true) return undefined;
    if (this.#supervisor.requests("question").length >= GLANCES_MAX) return undefined;
    const answer = this.ask(query).catch(() => undefined);
    return withTimeout(backgroundScheduler, timeoutMs, answer);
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
    clearInterval(this.#sizeCheckTimer);
    // Stopping frees the slots of running queries. Queued queries then get those slots, and fail
    // because introspection is closed.
    await this.#supervisor.stop();
  }

  residentBytes(): number {
    return this.#supervisor.residentBytes();
  }

  held(): Readonly<Record<string, number>> {
    return {
      queries: this.#slots.runningCount,
      openQueries: this.#supervisor.requests("statement").length,
      waitingQueries: this.#slots.waitingCount,
      lookUps: this.#lookUpCount,
      questions: this.#supervisor.requests("question").length,
    };
  }

  /**
   * Waits for a query slot, and returns the function that frees it. Refuses the query if the queue
   * is full.
   */
  async #acquireSlot(client: string, signal: AbortSignal | undefined): Promise<() => void> {
    const slots = this.#slots;
    if (!slots.isFullFor(client)) return slots.take(client);
    if (isTooMany(slots.countWaiting(client), slots.waitingCount, QUEUE_MAX)) {
      throw new QueryError("TOO_MANY_REQUESTS", "Rate limited");
    }
    const stallMs = this.#options.stallTimeoutMs ?? STALL_TIMEOUT_MS;
    const timer = setInterval(() => {
      const handles = this.#supervisor.requests("statement") as readonly QueryHandle[];
      const stalled = handles.find((handle) => handle.isStalled(stallMs));
      if (stalled !== undefined) this.#supervisor.cancel(stalled, QUERY_CANCELLED_ERROR);
    }, stallMs / STALL_CHECKS);
    // Wait at most twice the query timeout for a slot. Running queries end within that time, unless
    // they are waiting for the SQL index.
    const late = new AbortController();
    const lateTimer = setTimeout(() => late.abort(), 2 * this.#timeoutMs);
    try {
      return await slots.take(client, AbortSignal.any([late.signal, ...(signal ? [signal] : [])]));
    } catch {
      throw late.signal.aborted ? queueTimeoutError(this.#timeoutMs) : QUERY_CANCELLED_ERROR;
    } finally {
      clearInterval(timer);
      clearTimeout(lateTimer);
    }
  }
}

function isTooMany(ofClient: number, ofAll: number, most: number): boolean {
  return ofClient >= most || ofAll >= CLIENTS_FACTOR * most;
}

function isAboutLost(query: IndexQuery): boolean {
  if (!("terms" in query)) return false;
  return query.terms.some((term) => term.field === "waits" && term.values.includes("lost"));
}

async function* each(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}
