import { Semaphore } from "#async/semaphore";
import type { TypicalRunStats } from "#core/api-types/lists";
import type { HandlerStatsQuery } from "#core/filter-words/index";
import type { EngineConnection } from "../engine/engine-connection.ts";
import type { QueryEngine } from "../engine/query-engine.ts";
import { SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import type { SqlIndex } from "../sql-index/sql-index.ts";
import { HAS_OWN_RESULT_SQL } from "./conditions.ts";

/**
 * The median duration of a handler's latest 100 successful invocations, and the ids of up to two of
 * them.
 */
interface LatestRuns {
  readonly medianMs: number;
  readonly ids: readonly string[];
}

interface CachedRuns {
  readonly runs: Promise<LatestRuns | undefined>;
  untilMs: number;
}

const HANDLERS_MAX = 1_000;
/**
 * The fraction of one CPU core that computing a handler's typical duration may use. The console
 * requests it for every invocation that it shows, so it is cached.
 */
const SHARE = 0.1;
const KNOWN_MS_MIN = 1_000;
const LATEST = `
  SELECT median(took) AS median, list(id)[:2] AS ids FROM (
    SELECT id, epoch_ms(completed_at) - epoch_ms(coalesce(running_at, created_at)) AS took
    FROM ${SQL_INDEX_TABLE}
    WHERE state = 'succeeded' AND target_service_name = $1 AND target_handler_name = $2
      AND ${HAS_OWN_RESULT_SQL}
    ORDER BY completed_at DESC LIMIT 100)`;

/**
 * Computes a handler's typical duration from its latest successful runs in the index. It has its
 * own connection, so it does not wait for list queries.
 */
export class TypicalRunStatsCache {
  readonly #engine: () => Promise<QueryEngine>;
  readonly #sqlIndex: SqlIndex;
  readonly #turns = new Semaphore();
  readonly #known = new Map<string, CachedRuns>();
  #connection: Promise<EngineConnection> | undefined;

  constructor({ engine, sqlIndex }: { engine: () => Promise<QueryEngine>; sqlIndex: SqlIndex }) {
    this.#engine = engine;
    this.#sqlIndex = sqlIndex;
  }

  /**
   * Returns a handler's median duration and the id of its latest successful invocation other than
   * `query.except`. Returns an empty object while the SQL index is being built.
   */
  async answer(query: HandlerStatsQuery): Promise<{ readonly usual?: TypicalRunStats | null }> {
    if (!this.#isReady()) return {};
    const runs = await this.#find(query);
    if (runs === undefined) return { usual: null };
    const latest = runs.ids.find((id) => id !== query.except) ?? null;
    return { usual: { median_ms: runs.medianMs, latest } };
  }

  #isReady(): boolean {
    return this.#sqlIndex.progress.state === "ready";
  }

  #find({ service, handler }: HandlerStatsQuery): Promise<LatestRuns | undefined> {
    const name = JSON.stringify([service, handler]);
    const found = this.#known.get(name);
    if (found !== undefined && performance.now() < found.untilMs) return found.runs;
    if (this.#known.size >= HANDLERS_MAX) this.#known.clear();
    const runs = this.#turns.run(async () => {
      const startMs = performance.now();
      const read = await this.#read(service, handler);
      const endMs = performance.now();
      known.untilMs = endMs + Math.max(KNOWN_MS_MIN, (endMs - startMs) / SHARE);
      return read;
    });
    const known: CachedRuns = { runs, untilMs: Number.POSITIVE_INFINITY };
    this.#known.set(name, known);
    runs.catch(() => this.#known.delete(name));
    return runs;
  }

  async #read(service: string, handler: string): Promise<LatestRuns | undefined> {
    await this.#sqlIndex.refresh();
    this.#connection ??= this.#engine().then((engine) => engine.connect());
    const connection = await this.#connection;
    const [[median, ids] = []] = await connection.read(LATEST, [service, handler]);
    if (median === null || median === undefined) return undefined;
    const { items } = ids as { readonly items: readonly unknown[] };
    return { medianMs: Math.round(Number(median)), ids: items.map(String) };
  }
}
