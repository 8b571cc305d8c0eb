import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Limits } from "#access/limits";
import { type View, WHOLE_VIEW } from "#access/view";
import type { Logger } from "#base/logger";
import type { Question } from "#filter-words";
import type { InvocationFeed, PartitionScanner } from "#partition";
import { bytesOf, type LostWaits } from "#partition/lost-waits/lost-waits";
import type { RuleBook, SchemaSnapshot } from "#schema";
import type { KeySecrets } from "#sealing";
import { Turns } from "./engine/turns.ts";
import { limitSources } from "./limit-sources.ts";
import { MirrorLink } from "./mirror/mirror-link.ts";
import { mirrorPaths } from "./mirror/mirror-paths.ts";
import type { LookedUp } from "./queries/look-up.ts";
import { PageGate } from "./queries/page-gate.ts";
import { type QueryAnswer, QueryHandle } from "./queries/query-handle.ts";
import { QueryThread } from "./queries/query-thread.ts";
import {
  CONTENT_TYPES,
  type FoundLost,
  type FromWorker,
  type QueryFormat,
  type ToMirror,
} from "./queries/worker-protocol.ts";
import { QueryError } from "./query-error.ts";
import type { TableSources } from "./table.ts";

/** Queries that run at a time, unless configured. */
const QUERIES_MAX = 4;
/** Queries that wait for others to finish; beyond, a query is refused with 429. */
const QUEUE_MAX = 64;
/** Questions that wait; beyond, one is refused with 429. */
const QUESTIONS_MAX = 64;
/** The other places are for those who cannot do without an answer. */
const GLANCES_MAX = 32;
/** Statements that the event loop answers by itself at a time. */
const LOOK_UPS_MAX = 64;
const MEMORY_BYTES_MAX = 1024 * 1024 * 1024;
const ROWS_MAX = 1_000_000;
const QUERY_TIMEOUT_MS = 60_000;
const IDLE_TIMEOUT_MS = 60_000;
/** A reader that takes nothing for that long loses its place when others wait for one. */
const STALL_TIMEOUT_MS = 5_000;
/** They take some 300 MiB. With more, the copy is a file, and has no texts of errors. */
const MEMORY_ROWS_MAX = 1_000_000;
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

/** What the copy of all invocations is made from. */
export interface MirrorSource {
  readonly feed: InvocationFeed;
  readonly folder: string;
  /** True if there is so much that the first query should not have to wait for the copy. */
  readonly isLarge?: () => Promise<boolean>;
  /** Between two looks at that. */
  readonly lookMs?: number;
  /** Rows that a copy in memory may have, where contents are encrypted. */
  readonly memoryRowsMax?: number;
  /** False keeps inputs and results out of the copy, as encryption does. */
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
   * Invocations of this node, and a folder for a copy of them that answers queries. Without it,
   * every query reads them all.
   */
  readonly mirror?: MirrorSource | undefined;
  /** Invocations that wait in vain; without it there are none. */
  readonly lostWaits?: LostWaits;
  /** The query thread's module; a bundle puts it elsewhere. */
  readonly workerUrl?: URL;
  /** Memory of the engine, in bytes; all queries share it. */
  readonly memoryBytesMax?: number;
  /** Rows that one query may read of one table; beyond, it fails. */
  readonly rowsMax?: number;
  readonly queriesMax?: number;
  /** A query that runs longer is cancelled. */
  readonly queryTimeoutMs?: number;
  /** The query thread, with the engine, is released after that long without a query. */
  readonly idleTimeoutMs?: number;
  /** If a client stops reading for that long, its query is ended when others wait. */
  readonly stallTimeoutMs?: number;
}

/** Answers SQL over the state of the cluster. */
export interface Introspection {
  /**
   * Runs one statement. Rows are read, and the answer is made, while it is consumed.
   *
   * @param signal ends the query when the client has gone
   * @param view what the answer may show; everything when left out
   * @throws QueryError when the statement is refused, or fails before its first row
   */
  query(sql: string, format: QueryFormat, signal?: AbortSignal, view?: View): Promise<QueryAnswer>;
  /**
   * Answers what pages and commands ask of all invocations, in JSON.
   *
   * @param limits of the token that asks
   * @throws QueryError
   */
  ask(question: Question, limits?: Limits): Promise<Uint8Array>;
  /** As `ask`, if the answer is there in a moment; else undefined. Begins no index. */
  glance(question: Question, patienceMs: number): Promise<Uint8Array | undefined>;
  /** Loads the engine, since a client is about to ask. Begins no index. */
  prepare(): void;
  /**
   * Ends the query thread with its keys and all that it has read, which may have what nobody may
   * read any more. Queries that run fail; the next one starts another thread.
   */
  forget(): void;
  /** How many queries and questions have a place, or wait for one; all 0 at rest. */
  held(): Readonly<Record<string, number>>;
  /** Cancels what runs and releases the query thread; idempotent. */
  close(): Promise<void>;
}

/** Builds introspection; the engine is loaded with the first query, in a thread of its own. */
export function createIntrospection(options: IntrospectionOptions): Introspection {
  return new WorkerIntrospection(options);
}

/** What a statement may show, and where it finds that. */
interface Shown {
  readonly view: View;
  readonly sources: TableSources;
}

interface Asked extends Shown {
  readonly format: QueryFormat;
  readonly signal: AbortSignal | undefined;
}

class WorkerIntrospection implements Introspection {
  readonly #options: IntrospectionOptions;
  readonly #sources: TableSources;
  readonly #handles = new Map<number, QueryHandle>();
  readonly #questions = new Map<number, PromiseWithResolvers<Uint8Array>>();
  readonly #places: Turns;
  readonly #gate = new PageGate();
  readonly #mirror: MirrorLink | undefined;
  #thread: QueryThread | undefined;
  /** Of the threads that `forget` has ended; the next one uses the same files. */
  #stopped: Promise<unknown> | undefined;
  #threadCount = 0;
  #idleTimer: NodeJS.Timeout | undefined;
  #beginTimer: NodeJS.Timeout | undefined;
  #lookTimer: NodeJS.Timeout | undefined;
  #lastQueryId = 0;
  #lookUpCount = 0;
  #isClosed = false;

  constructor(options: IntrospectionOptions) {
    this.#options = options;
    const { scanner, schema, rules, queriesMax = QUERIES_MAX } = options;
    this.#places = new Turns(queriesMax);
    this.#sources = { scanner, schema, rules };
    const { mirror, logger } = options;
    const post = (message: ToMirror): void => this.#thread?.post(message);
    const { keys } = options;
    this.#mirror = mirror && new MirrorLink({ feed: mirror.feed, logger, keys, post });
    // Clients have sent queries to the process before this one, and will send more.
    if (mirror !== undefined && mirrorPaths(mirror.folder).some((path) => existsSync(path))) {
      this.#beginTimer = setTimeout(() => this.#beginMirror(), BEGIN_DELAY_MS).unref();
    } else this.#mirror?.forget();
    if (mirror?.isLarge !== undefined) this.#watchSize(mirror.isLarge, mirror.lookMs ?? LOOK_MS);
  }

  #beginMirror(): void {
    this.ask({ kind: "summary" }).catch(() => undefined);
  }

  /** Builds the copy of many invocations when there is time, and keeps it without queries too. */
  #watchSize(isLarge: () => Promise<boolean>, lookMs: number): void {
    let before = performance.eventLoopUtilization();
    this.#lookTimer = setInterval(async () => {
      const now = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(now, before);
      before = now;
      const isFollowing = this.#mirror?.isFollowing === true;
      if (!isFollowing && utilization > BUSY_SHARE) return;
      if (!(await isLarge().catch(() => false)) || this.#isClosed) return;
      if (isFollowing) this.#mirror?.keep();
      else this.#beginMirror();
    }, lookMs).unref();
  }

  async query(
    sql: string,
    format: QueryFormat,
    signal?: AbortSignal,
    view = WHOLE_VIEW,
  ): Promise<QueryAnswer> {
    const sources = { ...limitSources(this.#sources, view.limits), revealsSecrets: view.seesAudit };
    const shown = { view, sources };
    const { statement, pieces } = await this.#lookUp(sql, format, shown);
    if (pieces === undefined) return this.#ask(statement, { format, signal, ...shown });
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
      // The query thread meets the same failure, and has words for it.
      return { statement: sql };
    } finally {
      this.#lookUpCount--;
    }
  }

  async #ask(
    statement: LookedUp["statement"],
    { format, signal, ...shown }: Asked,
  ): Promise<QueryAnswer> {
    if (this.#isClosed) throw UNAVAILABLE;
    const endPlace = await this.#takePlace(signal);
    if (this.#stopped !== undefined) await this.#stopped;
    if (this.#isClosed || signal?.aborted) {
      endPlace();
      throw this.#isClosed ? UNAVAILABLE : CANCELLED;
    }
    const queryId = ++this.#lastQueryId;
    const thread = this.#ensureThread();
    const handle = new QueryHandle({
      ...shown,
      queryId,
      facts: { serverVersion: this.#options.serverVersion },
      rowsMax: this.#options.rowsMax ?? ROWS_MAX,
      gate: this.#gate,
      post: (message) => thread.post(message),
      onDone: () => this.#release(queryId, endPlace),
    });
    this.#handles.set(queryId, handle);
    signal?.addEventListener("abort", () => handle.cancel());
    return handle.start(statement, format);
  }

  async ask(question: Question, limits?: Limits): Promise<Uint8Array> {
    if (this.#isClosed || this.#mirror === undefined) throw UNAVAILABLE;
    if (this.#questions.size >= QUESTIONS_MAX) {
      throw new QueryError("TOO_MANY_REQUESTS", "Too many ask for lists of invocations");
    }
    const askedAtMs = performance.timeOrigin + performance.now();
    const lost = isAboutLost(question) ? await this.#findLost() : undefined;
    if (this.#stopped !== undefined) await this.#stopped;
    if (this.#isClosed) throw UNAVAILABLE;
    const questionId = ++this.#lastQueryId;
    const answer = Promise.withResolvers<Uint8Array>();
    this.#questions.set(questionId, answer);
    const asked = { questionId, question, limits, askedAtMs, lost };
    this.#ensureThread().post({ kind: "question", ...asked });
    try {
      return await answer.promise;
    } finally {
      this.#questions.delete(questionId);
      if (this.#places.runningCount === 0 && !this.#isClosed) this.#restWhenIdle();
    }
  }

  async #findLost(): Promise<FoundLost> {
    const { lostWaits } = this.#options;
    if (lostWaits === undefined) return { ids: new Uint8Array(0), part: 1 };
    const { ids, part } = await lostWaits.find(
      sleep(SEARCH_PATIENCE_MS, undefined, { ref: false }),
    );
    return { ids: bytesOf(ids), part };
  }

  async glance(question: Question, patienceMs: number): Promise<Uint8Array | undefined> {
    if (this.#mirror?.isFollowing !== true || this.#questions.size >= GLANCES_MAX) return undefined;
    const answer = this.ask(question).catch(() => undefined);
    return Promise.race([answer, sleep(patienceMs, undefined, { ref: false })]);
  }

  prepare(): void {
    if (this.#isClosed) return;
    this.#ensureThread().post({ kind: "prepare" });
    if (this.#places.runningCount === 0 && this.#questions.size === 0) this.#restWhenIdle();
  }

  forget(): void {
    if (this.#thread === undefined) return;
    this.#failAll();
    this.#stopped = Promise.all([this.#stopped, this.#stopThread()]);
    this.#mirror?.forget();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#beginTimer);
    clearInterval(this.#lookTimer);
    // Waiting queries get a place now, and fail because there are no answers any more.
    this.#failAll();
    await Promise.all([this.#stopped, this.#stopThread()]);
  }

  held(): Readonly<Record<string, number>> {
    return {
      queries: this.#places.runningCount,
      openQueries: this.#handles.size,
      waitingQueries: this.#places.waitingCount,
      lookUps: this.#lookUpCount,
      questions: this.#questions.size,
    };
  }

  /** Waits for the place of a query that ends; refuses when too many wait already. */
  async #takePlace(signal: AbortSignal | undefined): Promise<() => void> {
    if (this.#places.waitingCount >= QUEUE_MAX) {
      throw new QueryError("TOO_MANY_REQUESTS", "Rate limited");
    }
    const stallMs = this.#options.stallTimeoutMs ?? STALL_TIMEOUT_MS;
    const timer = setInterval(() => {
      [...this.#handles.values()].find((handle) => handle.isStalled(stallMs))?.cancel();
    }, stallMs / STALL_CHECKS);
    try {
      return await this.#places.take(signal);
    } catch {
      throw CANCELLED;
    } finally {
      clearInterval(timer);
    }
  }

  #release(queryId: number, endPlace: () => void): void {
    if (!this.#handles.delete(queryId)) return;
    endPlace();
    if (this.#places.runningCount === 0 && !this.#isClosed) this.#restWhenIdle();
  }

  /** Releases the thread after a while without queries, unless it keeps a copy up to date. */
  #restWhenIdle(): void {
    clearTimeout(this.#idleTimer);
    if (this.#mirror?.isFollowing === true) return;
    const idleTimeoutMs = this.#options.idleTimeoutMs ?? IDLE_TIMEOUT_MS;
    this.#idleTimer = setTimeout(() => void this.#stopThread(), idleTimeoutMs).unref();
  }

  #ensureThread(): QueryThread {
    clearTimeout(this.#idleTimer);
    if (this.#thread !== undefined) return this.#thread;
    const { memoryBytesMax = MEMORY_BYTES_MAX } = this.#options;
    const thread = new QueryThread({
      url: this.#options.workerUrl ?? new URL("./queries/query-worker.ts", import.meta.url),
      settings: {
        serverVersion: this.#options.serverVersion,
        memoryBytesMax: memoryBytesMax,
        queryTimeoutMs: this.#options.queryTimeoutMs ?? QUERY_TIMEOUT_MS,
        folder: this.#options.mirror?.folder,
        isSecret: this.#options.isSecret === true,
        memoryRowsMax: this.#options.mirror?.memoryRowsMax ?? MEMORY_ROWS_MAX,
        searchesPayloads: this.#options.mirror?.searchesPayloads !== false,
        isFirst: this.#threadCount++ === 0,
      },
      onMessage: (message) => {
        if (this.#thread === thread) this.#accept(message);
      },
      onEnd: (error) => this.#threadEnded(thread, error),
    });
    this.#thread = thread;
    return thread;
  }

  #accept(message: FromWorker): void {
    if ("queryId" in message) this.#handles.get(message.queryId)?.accept(message);
    else if (message.kind === "answer") {
      const { questionId, answer } = message;
      const asked = this.#questions.get(questionId);
      if (answer instanceof Uint8Array) asked?.resolve(answer);
      else asked?.reject(new QueryError(answer.code, answer.message));
    } else {
      this.#mirror?.accept(message);
      if (message.kind === "mirror-ended" && this.#handles.size === 0) this.#restWhenIdle();
    }
  }

  #threadEnded(thread: QueryThread, error: unknown): void {
    if (this.#thread !== thread) return;
    this.#thread = undefined;
    this.#mirror?.detach();
    if (error !== undefined) this.#options.logger.error("The query thread failed", { error });
    this.#failAll();
  }

  #failAll(): void {
    for (const handle of this.#handles.values()) handle.fail(UNAVAILABLE);
    for (const asked of this.#questions.values()) asked.reject(UNAVAILABLE);
  }

  async #stopThread(): Promise<void> {
    clearTimeout(this.#idleTimer);
    const thread = this.#thread;
    this.#thread = undefined;
    this.#mirror?.detach();
    await thread?.stop();
  }
}

function isAboutLost(question: Question): boolean {
  if (!("terms" in question)) return false;
  return question.terms.some((term) => term.field === "waits" && term.values.includes("lost"));
}

async function* each(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}

const CANCELLED = new QueryError("QUERY_FAILED", "The query was cancelled");
const UNAVAILABLE = new QueryError("QUERY_UNAVAILABLE", "Query service not available");
