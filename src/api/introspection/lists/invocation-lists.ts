import { setTimeout as sleep } from "node:timers/promises";
import { unlessAborted } from "#async/unless-aborted";
import type { IndexProgress } from "#core/api-types/lists";
import {
  type FilterTerm,
  type HandlerStatsQuery,
  type IndexQuery,
  isPayloadField,
} from "#core/filter-words/index";
import { formatRfc3339 } from "#core/model/index";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { RequestSlots } from "../process/request-slots.ts";
import type { Watchdog } from "../process/watchdog.ts";
import { type LostWaitInvocations, machineMonotonicMs } from "../queries/worker-protocol.ts";
import { restrictionsSql } from "../restrictions-sql.ts";
import {
  fillTempInvocationTable,
  fillTempRowKeyTable,
  SQL_INDEX_TABLE,
} from "../sql-index/index-store.ts";
import type { SqlIndex } from "../sql-index/sql-index.ts";
import type { TableContext } from "../table.ts";
import { LOST_WAITS_TABLE } from "./conditions.ts";
import { countInvocationsByStatus } from "./group-invocations.ts";
import { listInvocationIds, listInvocations } from "./list-invocations.ts";
import {
  type NoPayloadSearchReason,
  payloadSearchInfo,
  refuseUnindexedPayloadTerms,
} from "./not-searched.ts";
import { PayloadSearch } from "./payload-search.ts";
import { RowCache } from "./row-cache.ts";
import type { InvocationRowSource } from "./row-source.ts";
import { summarizeInvocations } from "./summarize.ts";
import { readCallGraph } from "./traffic.ts";
import { TypicalRunStatsCache } from "./usual-runs.ts";

export interface InvocationListsOptions {
  readonly engine: () => Promise<QueryEngine>;
  readonly sqlIndex: SqlIndex;
  readonly tableContext: TableContext;
  /** The reason why the index has no inputs and results, if it has none. */
  readonly notSearched: NoPayloadSearchReason | undefined;
  readonly watchdog: Pick<Watchdog, "during">;
  /** True if this process replaces a query process that ended while it had an index. */
  readonly isReplacement: boolean;
}

/**
 * The longest that a query normally waits for the index; `RESUME_MS` is the exception. The index of
 * a small store is ready within this time.
 */
const INDEX_WAIT_MS = 1_000;
/** The minimum wait for the index, even if starting the process used up the timeout. */
const INDEX_WAIT_MS_MIN = 100;
/**
 * The fraction of one CPU core that computing the invocation summary may use. Programs may poll the
 * summary, so it is cached to stay within this.
 */
const SUMMARY_SHARE = 0.1;
const SUMMARY_MS_MIN = 1_000;
/** A replacement process waits this long for the index, instead of returning partial results. */
const RESUME_MS = 5_000;
/** Limits on concurrent list queries. */
const CONCURRENCY = { inAll: 4, perClient: 2 };
const IN_FLIGHT = "in_flight";

/** An encoded JSON response, and whether it covers all invocations. */
interface Answer {
  readonly bytes: Uint8Array;
  readonly isWhole: boolean;
}

/** The caller of a list query, and inputs that are not part of the query itself. */
export interface ListQueryContext {
  /** The restrictions of the caller's token. Nothing outside them is returned or counted. */
  readonly limits?: TokenRestrictions | undefined;
  /** Identifies the client, for its share of the query slots. */
  readonly client: string;
  /** The time of the request, on the `machineMonotonicMs` clock. */
  readonly askedAtMs: number;
  /**
   * The invocations that are stuck because a restore has lost what they wait for. Set if the query
   * filters by `waits:lost`.
   */
  readonly lost?: LostWaitInvocations | undefined;
}

interface RunningQuery extends ListQueryContext {
  /** Resolves when the index has every change that was applied before the query arrived. */
  readonly isFresh: Promise<boolean>;
  readonly pooled: PooledConnection;
}

/** An engine connection that serves one query at a time, with its cached payload searches. */
interface PooledConnection {
  readonly connection: EngineConnection;
  readonly search: PayloadSearch;
}

/** All list queries except handler statistics, which use a separate connection. */
type PooledQuery = Exclude<IndexQuery, HandlerStatsQuery>;

/**
 * Answers the list queries of the console and the CLI from the SQL index, a few at a time. It runs
 * in the query process.
 *
 * Each query first waits briefly for the index to catch up. If the index lags, the response says
 * since when. While the index is still being built, the response says so, and covers only the
 * invocations that are running on this node. A list then also has the newest of each status.
 */
export class InvocationLists {
  readonly #options: InvocationListsOptions;
  readonly #slots = new RequestSlots(CONCURRENCY);
  readonly #encoder = new TextEncoder();
  readonly #usualRuns: TypicalRunStatsCache;
  readonly #freeConnections: PooledConnection[] = [];
  readonly #kept = new RowCache();
  readonly #resumedAtMs: number;
  /** The index has every change that was applied before this time. */
  #caughtUpAtMs = Date.now();
  #summary: { readonly bytes: Uint8Array; readonly untilMs: number } | undefined;

  constructor(options: InvocationListsOptions) {
    this.#options = options;
    this.#usualRuns = new TypicalRunStatsCache(options);
    this.#resumedAtMs = options.isReplacement ? performance.now() + RESUME_MS : 0;
  }

  /** Runs a list query, and resolves with its encoded JSON response. */
  async answer(
    query: IndexQuery,
    context: ListQueryContext,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    if (query.kind === "usual") {
      return this.#encode(await unlessAborted(this.#usualRuns.answer(query), signal));
    }
    const terms = "terms" in query ? query.terms : [];
    refuseUnindexedPayloadTerms(terms, this.#options.notSearched);
    // Concurrent queries share one refresh of the index.
    const isFresh = unlessAborted(this.#catchUp(), signal);
    isFresh.catch(() => undefined);
    const leave = await this.#slots.take(context.client, signal);
    try {
      const pooled = await this.#takeConnection(terms);
      const answer = () => this.#answerOrRecall(query, { isFresh, pooled, ...context });
      return await pooled.connection
        .until(signal, answer)
        .finally(() => this.#freeConnections.push(pooled));
    } finally {
      leave();
    }
  }

  /** Takes a connection from the pool, preferably one that has already searched for these terms. */
  async #takeConnection(terms: readonly FilterTerm[]): Promise<PooledConnection> {
    const known = this.#freeConnections.findIndex(({ search }) => search.knows(terms));
    const [free] = this.#freeConnections.splice(known, 1);
    if (free !== undefined) return free;
    const connection = await (await this.#options.engine()).connect();
    return { connection, search: new PayloadSearch(connection) };
  }

  async #answerOrRecall(query: PooledQuery, running: RunningQuery): Promise<Uint8Array> {
    if (query.kind !== "summary" || query.isRenewal === true || running.limits !== undefined) {
      return (await this.#answer(query, running)).bytes;
    }
    const startMs = performance.now();
    if (this.#summary !== undefined && startMs < this.#summary.untilMs) return this.#summary.bytes;
    const { bytes, isWhole } = await this.#answer(query, running);
    const endMs = performance.now();
    const pauseMs = Math.max(SUMMARY_MS_MIN, (endMs - startMs) / SUMMARY_SHARE);
    this.#summary = isWhole ? { bytes, untilMs: endMs + pauseMs } : undefined;
    return bytes;
  }

  async #catchUp(): Promise<boolean> {
    const startMs = Date.now();
    const isFresh = await this.#options.sqlIndex.refresh().catch(() => false);
    if (isFresh) this.#caughtUpAtMs = startMs;
    return isFresh;
  }

  async #answer(query: PooledQuery, running: RunningQuery): Promise<Answer> {
    const { isFresh, askedAtMs: requestedAtMs, lost, limits } = running;
    const { sqlIndex, watchdog } = this.#options;
    const { connection } = running.pooled;
    if (lost !== undefined) await fillTempRowKeyTable(connection, LOST_WAITS_TABLE, lost.ids);
    const isRenewable = "isRenewal" in query || "patienceMs" in query;
    const { patienceMs: timeoutMs } = isRenewable ? query : {};
    const isCaughtUp = await this.#isCaughtUp(isFresh, leftOf(timeoutMs, requestedAtMs));
    // Fall back to a part of the invocations only while the SQL index is being built. A stale
    // index, as when a partition has no leader, is still used.
    if (!isCaughtUp && sqlIndex.progress.state !== "ready") {
      const answer = this.#answerInFlight(connection, query, limits);
      sqlIndex.giveWay(answer);
      return answer;
    }
    return watchdog.during(() => this.#answerFromSqlIndex(query, running, isCaughtUp));
  }

  async #answerFromSqlIndex(
    query: PooledQuery,
    { askedAtMs: requestedAtMs, lost, limits, pooled: { connection, search } }: RunningQuery,
    isCaughtUp: boolean,
  ): Promise<Answer> {
    const { sqlIndex } = this.#options;
    const isRenewal = "isRenewal" in query && query.isRenewal === true;
    const waited_ms = machineMonotonicMs() - requestedAtMs;
    const age = !isCaughtUp && { behind_since: formatRfc3339(this.#caughtUpAtMs) };
    const payloadPosition = sqlIndex.payloads;
    const terms = "terms" in query ? query.terms : [];
    const read = (sql: string) => connection.readRows(sql);
    const kept = this.#kept;
    const own = (name: string) => `${name} ${JSON.stringify(limits)}`;
    // If the index lags, tell the client to poll again soon, so that stale rows do not stay until
    // the next change.
    let renewAtMs = isCaughtUp ? Number.POSITIVE_INFINITY : performance.now() + INDEX_WAIT_MS;
    const source: InvocationRowSource = {
      table: tableWithin(SQL_INDEX_TABLE, limits),
      isWhole: true,
      found: payloadPosition && (await search.find(terms, payloadPosition)),
      read,
      readAfter: (change, name, sql) =>
        kept.whileSame(own(name), { sql, read }, sqlIndex.markOf(change)),
      recall: async (name, sql) => {
        const mark = sqlIndex.markOf("any");
        const old = isRenewal ? kept.recall(own(name)) : undefined;
        if (old === undefined) return kept.read(own(name), { sql, read }, mark);
        if (old.mark !== mark) renewAtMs = Math.min(renewAtMs, old.untilMs);
        return old.rows;
      },
    };
    const searches = query.kind === "list" && payloadSearchInfo(terms, this.#options.notSearched);
    const found = await find(source, query);
    const renew_in_ms = Math.max(0, Math.ceil(renewAtMs - performance.now()));
    const pace = isRenewal && { waited_ms, ...(Number.isFinite(renew_in_ms) && { renew_in_ms }) };
    const answer = { ...found, ...searches, ...age, ...pace };
    const isSearched = lost === undefined || lost.part === 1;
    return this.#print(answer, isSearched ? null : this.#indexing(lost.part, limits));
  }

  /** Answers from the few invocations that are known while the index is being built. */
  async #answerInFlight(
    connection: EngineConnection,
    query: PooledQuery,
    limits: TokenRestrictions | undefined,
  ): Promise<Answer> {
    const { sqlIndex, tableContext } = this.#options;
    // Only the index can tell that an input or a result lacks a text.
    const needsIndex = "terms" in query && query.terms.some(excludesPayloads);
    await fillTempInvocationTable(connection, {
      name: IN_FLIGHT,
      bytes: needsIndex ? new Uint8Array(0) : await sqlIndex.readInFlight(),
      // Rates and shares of a few ended invocations would mislead, so only lists get them.
      others: query.kind === "list" && !needsIndex ? (sqlIndex.newest?.rows ?? []) : [],
      tableContext: { ...tableContext, showError: sqlIndex.showError },
    });
    const read = (sql: string) => connection.readRows(sql);
    const source: InvocationRowSource = {
      table: tableWithin(IN_FLIGHT, limits),
      isWhole: false,
      read,
      readAfter: (_change, _name, sql) => read(sql),
      recall: (_, sql) => read(sql),
    };
    const answer = await find(source, query);
    return this.#print(answer, this.#indexing(sqlIndex.progress.part, limits));
  }

  /**
   * Returns the progress of building the SQL index. A restricted token gets an invocation count of
   * 0, because the real count includes invocations that it may not see.
   */
  #indexing(part: number, limits: TokenRestrictions | undefined): IndexProgress {
    return { part, invocations: limits === undefined ? this.#options.sqlIndex.progress.rows : 0 };
  }

  #print(answer: object, indexing: IndexProgress | null): Answer {
    const bytes = this.#encode({ as_of: formatRfc3339(Date.now()), indexing, ...answer });
    return { bytes, isWhole: indexing === null };
  }

  #encode(answer: object): Uint8Array {
    return this.#encoder.encode(JSON.stringify(answer));
  }

  /** Resolves to false if the index does not catch up within the timeout. */
  #isCaughtUp(isFresh: Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const isBuilt = this.#options.sqlIndex.progress.state === "ready";
    const buildMs = Math.max(timeoutMs, this.#resumedAtMs - performance.now());
    return Promise.race([isFresh, sleep(isBuilt ? INDEX_WAIT_MS : buildMs, false)]);
  }
}

function excludesPayloads({ field, isNot }: FilterTerm): boolean {
  return isNot && isPayloadField(field);
}

function tableWithin(table: string, limits: TokenRestrictions | undefined): string {
  const within = restrictionsSql(limits);
  return within === undefined ? table : `(SELECT * FROM ${table} WHERE ${within})`;
}

/**
 * Returns the remaining time to wait for the index. The timeout runs from the client's request, so
 * it includes starting the process.
 */
function leftOf(timeoutMs: number | undefined, requestedAtMs: number): number {
  if (timeoutMs === undefined) return INDEX_WAIT_MS;
  const waitedMs = machineMonotonicMs() - requestedAtMs;
  const least = Math.min(timeoutMs, INDEX_WAIT_MS_MIN);
  return Math.max(least, Math.min(timeoutMs, INDEX_WAIT_MS) - waitedMs);
}

function find(source: InvocationRowSource, query: PooledQuery): Promise<object> {
  switch (query.kind) {
    case "summary":
      return summarizeInvocations(source, query.removed);
    case "traffic":
      return readCallGraph(source);
    case "list":
      return listInvocations(source, query);
    case "ids":
      return listInvocationIds(source, query);
    case "groups":
      return countInvocationsByStatus(source, query);
  }
}
