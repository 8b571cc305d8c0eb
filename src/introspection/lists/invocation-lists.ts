import { setTimeout as sleep } from "node:timers/promises";
import type { Limits } from "#access/limits";
import type { Indexing } from "#console/list-types";
import type { Question, UsualQuestion } from "#filter-words";
import { formatTime } from "#model";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { Turns } from "../engine/turns.ts";
import { withinSql } from "../limits-sql.ts";
import type { Mirror } from "../mirror/mirror.ts";
import { fillKeys, fillTable, MIRROR_TABLE } from "../mirror/mirror-store.ts";
import type { FoundLost } from "../queries/worker-protocol.ts";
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
  readonly mirror: Mirror;
  readonly facts: TableFacts;
  /** Set if the mirror has no inputs and results. */
  readonly notSearched: NotSearched | undefined;
}

/** An index that takes longer than this is not waited for; that of a small store is there soon. */
const PATIENCE_MS = 1_000;
/** What is left of it at least when the thread had to start first. */
const PATIENCE_MS_MIN = 100;
/** Programs may ask for a summary in a loop: that takes this part of a core. */
const SUMMARY_SHARE = 0.1;
const SUMMARY_MS_MIN = 1_000;
const IN_FLIGHT = "in_flight";

/** JSON, and whether everything is counted in it. */
interface Answer {
  readonly bytes: Uint8Array;
  readonly isWhole: boolean;
}

/** What comes with a question. */
export interface QuestionFacts {
  /** Of the token that asks: nothing outside is told or counted. */
  readonly limits?: Limits | undefined;
  /** By the clock of the process. */
  readonly askedAtMs: number;
  /** Set if the question is about those who wait in vain. */
  readonly lost?: FoundLost | undefined;
}

interface Asked extends QuestionFacts {
  /** Resolves when the mirror has all that was applied then. */
  readonly isFresh: Promise<boolean>;
}

/** What is answered one after the other. */
type ListsQuestion = Exclude<Question, UsualQuestion>;

/** Answers what pages and commands ask of all invocations, one question at a time. */
export class InvocationLists {
  readonly #options: InvocationListsOptions;
  readonly #turns = new Turns();
  readonly #encoder = new TextEncoder();
  readonly #usualRuns: UsualRuns;
  #connection: Promise<EngineConnection> | undefined;
  #search: PayloadSearch | undefined;
  #kept: KeptRows | undefined;
  /** The mirror has all that was applied before this time. */
  #caughtUpAtMs = Date.now();
  #summary: { readonly bytes: Uint8Array; readonly untilMs: number } | undefined;

  constructor(options: InvocationListsOptions) {
    this.#options = options;
    this.#usualRuns = new UsualRuns(options);
  }

  /** Resolves with JSON. */
  async answer(question: Question, facts: QuestionFacts): Promise<Uint8Array> {
    if (question.kind === "usual") return this.#encode(await this.#usualRuns.answer(question));
    refuseUnsearched("terms" in question ? question.terms : [], this.#options.notSearched);
    // Questions that come together share one look at what has changed.
    const isFresh = this.#catchUp();
    return this.#turns.run(async () => {
      if (question.kind !== "summary" || question.isRenewal === true) {
        return (await this.#answer(question, { isFresh, ...facts })).bytes;
      }
      const startMs = performance.now();
      const known = facts.limits === undefined ? this.#summary : undefined;
      if (known !== undefined && startMs < known.untilMs) return known.bytes;
      const { bytes, isWhole } = await this.#answer(question, { isFresh, ...facts });
      const endMs = performance.now();
      const pauseMs = Math.max(SUMMARY_MS_MIN, (endMs - startMs) / SUMMARY_SHARE);
      if (facts.limits !== undefined) return bytes;
      this.#summary = isWhole ? { bytes, untilMs: endMs + pauseMs } : undefined;
      return bytes;
    });
  }

  async #catchUp(): Promise<boolean> {
    const startMs = Date.now();
    const isFresh = await this.#options.mirror.refresh().catch(() => false);
    if (isFresh) this.#caughtUpAtMs = startMs;
    return isFresh;
  }

  async #answer(question: ListsQuestion, asked: Asked): Promise<Answer> {
    const { isFresh, askedAtMs, lost, limits } = asked;
    const { mirror } = this.#options;
    this.#connection ??= this.#options.engine().then((engine) => engine.connect());
    const connection = await this.#connection;
    if (lost !== undefined) await fillKeys(connection, LOST, lost.ids);
    const isRenewable = "isRenewal" in question || "patienceMs" in question;
    const { isRenewal = false, patienceMs } = isRenewable ? question : {};
    const isCaughtUp = await this.#isCaughtUp(isFresh, leftOf(patienceMs, askedAtMs));
    // While a leader is missing, what was known before is better than nothing.
    if (!isCaughtUp && mirror.progress.state !== "ready") {
      const answer = this.#answerInFlight(connection, question, limits);
      mirror.giveWay(answer);
      return answer;
    }
    const waited_ms = performance.timeOrigin + performance.now() - askedAtMs;
    this.#search ??= new PayloadSearch(connection);
    const age = !isCaughtUp && { behind_since: formatTime(this.#caughtUpAtMs) };
    const place = mirror.payloads;
    const terms = "terms" in question ? question.terms : [];
    const read = (sql: string) => connection.readRows(sql);
    this.#kept ??= new KeptRows(read);
    const kept = this.#kept;
    const own = (name: string) => `${name} ${JSON.stringify(limits)}`;
    // Old rows must not pass for current ones until the next change.
    let renewAtMs = isCaughtUp ? Number.POSITIVE_INFINITY : performance.now() + PATIENCE_MS;
    const source: RowSource = {
      table: tableWithin(MIRROR_TABLE, limits),
      isWhole: true,
      found: place && (await this.#search.find(terms, place)),
      read,
      readAfter: (change, name, sql) => kept.whileSame(own(name), sql, mirror.markOf(change)),
      recall: async (name, sql) => {
        const mark = mirror.markOf("any");
        const old = isRenewal ? kept.recall(own(name)) : undefined;
        if (old === undefined) return kept.read(own(name), sql, mark);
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
    const invocations = mirror.progress.rows;
    return this.#print(answer, isSearched ? null : { part: lost.part, invocations });
  }

  /** What runs on this node, while the mirror is built. */
  async #answerInFlight(
    connection: EngineConnection,
    question: ListsQuestion,
    limits: Limits | undefined,
  ): Promise<Answer> {
    const { mirror, facts } = this.#options;
    await fillTable(connection, { name: IN_FLIGHT, bytes: await mirror.readInFlight(), facts });
    const read = (sql: string) => connection.readRows(sql);
    const source: RowSource = {
      table: tableWithin(IN_FLIGHT, limits),
      isWhole: false,
      read,
      readAfter: (_change, _name, sql) => read(sql),
      recall: (_, sql) => read(sql),
    };
    const answer = await find(source, question);
    const { part, rows: invocations } = mirror.progress;
    return this.#print(answer, { part, invocations });
  }

  #print(answer: object, indexing: Indexing | null): Answer {
    const bytes = this.#encode({ as_of: formatTime(Date.now()), indexing, ...answer });
    return { bytes, isWhole: indexing === null };
  }

  #encode(answer: object): Uint8Array {
    return this.#encoder.encode(JSON.stringify(answer));
  }

  /** False if the mirror does not get all that was applied in time. */
  #isCaughtUp(isFresh: Promise<boolean>, patienceMs: number): Promise<boolean> {
    const isBuilt = this.#options.mirror.progress.state === "ready";
    return Promise.race([isFresh, sleep(isBuilt ? PATIENCE_MS : patienceMs, false)]);
  }
}

function tableWithin(table: string, limits: Limits | undefined): string {
  const within = withinSql(limits);
  return within === undefined ? table : `(SELECT * FROM ${table} WHERE ${within})`;
}

/** A client's waiting time begins with its request, although the thread had to start first. */
function leftOf(patienceMs: number | undefined, askedAtMs: number): number {
  if (patienceMs === undefined) return PATIENCE_MS;
  const waitedMs = performance.timeOrigin + performance.now() - askedAtMs;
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
