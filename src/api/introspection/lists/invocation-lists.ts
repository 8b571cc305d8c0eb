import { setTimeout as sleep } from "node:timers/promises";
import type { Indexing } from "#core/api-types/lists";
import type { Question, Term, UsualQuestion } from "#core/filter-words/index";
import { formatTime } from "#core/model/index";
import type { TokenRestrictions } from "#security/permissions/limits";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { withinSql } from "../limits-sql.ts";
import { Places } from "../process/places.ts";
import type { Watchdog } from "../process/watchdog.ts";
import { type FoundLost, machineMs } from "../queries/worker-protocol.ts";
import { fillKeys, fillTable, SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import type { SqlIndex } from "../sql-index/sql-index.ts";
import type { TableFacts } from "../table.ts";
import { LOST } from "./conditions.ts";
import { groupInvocations } from "./group-invocations.ts";
import { KeptRows } from "./kept-rows.ts";
import { listIds, listInvocations } from "./list-invocations.ts";
import { type NotSearched, refuseUnsearched, searchFacts } from "./not-searched.ts";
import { PayloadSearch } from "./payload-search.ts";
import type { RowSource } from "./row-source.ts";
import { summarize } from "./summarize.ts";
import { findTraffic } from "./traffic.ts";
import { UsualRuns } from "./usual-runs.ts";

/** What lists are made from. */
export interface InvocationListsOptions {
  readonly engine: () => Promise<QueryEngine>;
  readonly sqlIndex: SqlIndex;
  readonly facts: TableFacts;
  /** Set if the index has no inputs and results. */
  readonly notSearched: NotSearched | undefined;
  readonly watchdog: Pick<Watchdog, "during">;
  /** The process before this one has ended while it had an index. */
  readonly isReplacement: boolean;
}

/** An index that takes longer than this is not waited for; that of a small store is there soon. */
const PATIENCE_MS = 1_000;
/** What is left of it at least when the process had to start first. */
const PATIENCE_MS_MIN = 100;
/** Programs may ask for a summary in a loop: that takes this part of a core. */
const SUMMARY_SHARE = 0.1;
const SUMMARY_MS_MIN = 1_000;
/** A process that replaces another one waits so long for the index, rather than show a part. */
const RESUME_MS = 5_000;
/** Questions that are answered at a time. */
const AT_ONCE = { inAll: 4, perClient: 2 };
const IN_FLIGHT = "in_flight";

/** JSON, and whether everything is counted in it. */
interface Answer {
  readonly bytes: Uint8Array;
  readonly isWhole: boolean;
}

/** What comes with a question. */
export interface QuestionFacts {
  /** Of the token that asks: nothing outside is told or counted. */
  readonly limits?: TokenRestrictions | undefined;
  /** Who asks. */
  readonly client: string;
  /** By `machineMs`. */
  readonly askedAtMs: number;
  /** Set if the question is about those who wait in vain. */
  readonly lost?: FoundLost | undefined;
}

interface Asked extends QuestionFacts {
  /** Resolves when the index has all that was applied then. */
  readonly isFresh: Promise<boolean>;
  readonly lane: Lane;
}

/** A connection for one question at a time, with what it has found in payloads. */
interface Lane {
  readonly connection: EngineConnection;
  readonly search: PayloadSearch;
}

/** What is answered in a lane. */
type ListsQuestion = Exclude<Question, UsualQuestion>;

/** Answers what pages and commands ask of all invocations, a few questions at a time. */
export class InvocationLists {
  readonly #options: InvocationListsOptions;
  readonly #places = new Places(AT_ONCE);
  readonly #encoder = new TextEncoder();
  readonly #usualRuns: UsualRuns;
  readonly #freeLanes: Lane[] = [];
  readonly #kept = new KeptRows();
  readonly #resumedAtMs: number;
  /** The index has all that was applied before this time. */
  #caughtUpAtMs = Date.now();
  #summary: { readonly bytes: Uint8Array; readonly untilMs: number } | undefined;

  constructor(options: InvocationListsOptions) {
    this.#options = options;
    this.#usualRuns = new UsualRuns(options);
    this.#resumedAtMs = options.isReplacement ? performance.now() + RESUME_MS : 0;
  }

  /** Resolves with JSON. */
  async answer(question: Question, facts: QuestionFacts, signal: AbortSignal): Promise<Uint8Array> {
    if (question.kind === "usual") {
      return this.#encode(await unlessAborted(this.#usualRuns.answer(question), signal));
    }
    const terms = "terms" in question ? question.terms : [];
    refuseUnsearched(terms, this.#options.notSearched);
    // Questions that come together share one look at what has changed.
    const isFresh = unlessAborted(this.#catchUp(), signal);
    isFresh.catch(() => undefined);
    const leave = await this.#places.take(facts.client, signal);
    try {
      const lane = await this.#takeLane(terms);
      const answer = () => this.#answerOrRecall(question, { isFresh, lane, ...facts });
      return await lane.connection.until(signal, answer).finally(() => this.#freeLanes.push(lane));
    } finally {
      leave();
    }
  }

  /** Prefers the one that has searched for these terms before. */
  async #takeLane(terms: readonly Term[]): Promise<Lane> {
    const known = this.#freeLanes.findIndex(({ search }) => search.knows(terms));
    const [free] = this.#freeLanes.splice(known, 1);
    if (free !== undefined) return free;
    const connection = await (await this.#options.engine()).connect();
    return { connection, search: new PayloadSearch(connection) };
  }

  async #answerOrRecall(question: ListsQuestion, asked: Asked): Promise<Uint8Array> {
    if (question.kind !== "summary" || question.isRenewal === true || asked.limits !== undefined) {
      return (await this.#answer(question, asked)).bytes;
    }
    const startMs = performance.now();
    if (this.#summary !== undefined && startMs < this.#summary.untilMs) return this.#summary.bytes;
    const { bytes, isWhole } = await this.#answer(question, asked);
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

  async #answer(question: ListsQuestion, asked: Asked): Promise<Answer> {
    const { isFresh, askedAtMs, lost, limits } = asked;
    const { sqlIndex, watchdog } = this.#options;
    const { connection } = asked.lane;
    if (lost !== undefined) await fillKeys(connection, LOST, lost.ids);
    const isRenewable = "isRenewal" in question || "patienceMs" in question;
    const { patienceMs } = isRenewable ? question : {};
    const isCaughtUp = await this.#isCaughtUp(isFresh, leftOf(patienceMs, askedAtMs));
    // While a leader is missing, what was known before is better than nothing.
    if (!isCaughtUp && sqlIndex.progress.state !== "ready") {
      const answer = this.#answerInFlight(connection, question, limits);
      sqlIndex.giveWay(answer);
      return answer;
    }
    return watchdog.during(() => this.#answerFromSqlIndex(question, asked, isCaughtUp));
  }

  async #answerFromSqlIndex(
    question: ListsQuestion,
    { askedAtMs, lost, limits, lane: { connection, search } }: Asked,
    isCaughtUp: boolean,
  ): Promise<Answer> {
    const { sqlIndex } = this.#options;
    const isRenewal = "isRenewal" in question && question.isRenewal === true;
    const waited_ms = machineMs() - askedAtMs;
    const age = !isCaughtUp && { behind_since: formatTime(this.#caughtUpAtMs) };
    const place = sqlIndex.payloads;
    const terms = "terms" in question ? question.terms : [];
    const read = (sql: string) => connection.readRows(sql);
    const kept = this.#kept;
    const own = (name: string) => `${name} ${JSON.stringify(limits)}`;
    // Old rows must not pass for current ones until the next change.
    let renewAtMs = isCaughtUp ? Number.POSITIVE_INFINITY : performance.now() + PATIENCE_MS;
    const source: RowSource = {
      table: tableWithin(SQL_INDEX_TABLE, limits),
      isWhole: true,
      found: place && (await search.find(terms, place)),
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
    const searches = question.kind === "list" && searchFacts(terms, this.#options.notSearched);
    const found = await find(source, question);
    const renew_in_ms = Math.max(0, Math.ceil(renewAtMs - performance.now()));
    const pace = isRenewal && { waited_ms, ...(Number.isFinite(renew_in_ms) && { renew_in_ms }) };
    const answer = { ...found, ...searches, ...age, ...pace };
    const isSearched = lost === undefined || lost.part === 1;
    return this.#print(answer, isSearched ? null : this.#indexing(lost.part, limits));
  }

  /** What runs on this node, while the index is built. */
  async #answerInFlight(
    connection: EngineConnection,
    question: ListsQuestion,
    limits: TokenRestrictions | undefined,
  ): Promise<Answer> {
    const { sqlIndex, facts } = this.#options;
    await fillTable(connection, { name: IN_FLIGHT, bytes: await sqlIndex.readInFlight(), facts });
    const read = (sql: string) => connection.readRows(sql);
    const source: RowSource = {
      table: tableWithin(IN_FLIGHT, limits),
      isWhole: false,
      read,
      readAfter: (_change, _name, sql) => read(sql),
      recall: (_, sql) => read(sql),
    };
    const answer = await find(source, question);
    return this.#print(answer, this.#indexing(sqlIndex.progress.part, limits));
  }

  /** The index counts all invocations, so a token with limits is told of none. */
  #indexing(part: number, limits: TokenRestrictions | undefined): Indexing {
    return { part, invocations: limits === undefined ? this.#options.sqlIndex.progress.rows : 0 };
  }

  #print(answer: object, indexing: Indexing | null): Answer {
    const bytes = this.#encode({ as_of: formatTime(Date.now()), indexing, ...answer });
    return { bytes, isWhole: indexing === null };
  }

  #encode(answer: object): Uint8Array {
    return this.#encoder.encode(JSON.stringify(answer));
  }

  /** False if the index does not get all that was applied in time. */
  #isCaughtUp(isFresh: Promise<boolean>, patienceMs: number): Promise<boolean> {
    const isBuilt = this.#options.sqlIndex.progress.state === "ready";
    const buildMs = Math.max(patienceMs, this.#resumedAtMs - performance.now());
    return Promise.race([isFresh, sleep(isBuilt ? PATIENCE_MS : buildMs, false)]);
  }
}

/** Stops waiting for something that others need as well. */
function unlessAborted<T>(shared: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    shared.then(resolve, reject);
  });
}

function tableWithin(table: string, limits: TokenRestrictions | undefined): string {
  const within = withinSql(limits);
  return within === undefined ? table : `(SELECT * FROM ${table} WHERE ${within})`;
}

/** A client's waiting time begins with its request, although the process had to start first. */
function leftOf(patienceMs: number | undefined, askedAtMs: number): number {
  if (patienceMs === undefined) return PATIENCE_MS;
  const waitedMs = machineMs() - askedAtMs;
  const least = Math.min(patienceMs, PATIENCE_MS_MIN);
  return Math.max(least, Math.min(patienceMs, PATIENCE_MS) - waitedMs);
}

function find(source: RowSource, question: ListsQuestion): Promise<object> {
  switch (question.kind) {
    case "summary":
      return summarize(source, question.removed);
    case "traffic":
      return findTraffic(source);
    case "list":
      return listInvocations(source, question);
    case "ids":
      return listIds(source, question);
    case "groups":
      return groupInvocations(source, question);
  }
}
