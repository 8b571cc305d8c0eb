import process from "node:process";
import type { Row } from "./row-source.ts";

/**
 * The fraction of one CPU core that re-running one slow, polled statement may use. Its rows are
 * cached long enough to stay within this.
 */
const SHARE = 0.002;
/** The fraction of one CPU core that re-running all slow, polled statements may use together. */
const SHARE_OF_ALL = 0.008;
/**
 * A cached statement that has not been requested for this long no longer counts towards the CPU
 * budget `SHARE_OF_ALL`.
 */
const USED_MS = 15_000;
const KEPT_MAX = 200;

interface Recalled {
  readonly rows: readonly Row[];
  /** The SQL index's version marker at the time when the rows were read. */
  readonly mark: symbol;
  readonly untilMs: number;
  usedAtMs: number;
}

interface Marked {
  readonly rows: readonly Row[];
  readonly sql: string;
  readonly mark: symbol;
}

/** An SQL statement, and the function that runs it on a cache miss. */
interface Statement {
  readonly sql: string;
  readonly read: (sql: string) => Promise<readonly Row[]>;
}

/**
 * Caches the rows of statements that the console requests repeatedly.
 *
 * `whileSame` keeps rows until the index changes in a way that affects them. `read` and `recall`
 * keep rows for a time that is proportional to their cost, even if they become stale.
 */
export class RowCache {
  readonly #recalled = new Map<string, Recalled>();
  readonly #marked = new Map<string, Marked>();

  /**
   * Returns the cached rows if neither the SQL nor the index's version marker (`mark`) has changed.
   * Otherwise runs the statement and caches its rows.
   */
  async whileSame(name: string, { sql, read }: Statement, mark: symbol): Promise<readonly Row[]> {
    const known = this.#marked.get(name);
    if (known?.mark === mark && known.sql === sql) return known.rows;
    const rows = await read(sql);
    if (this.#marked.size >= KEPT_MAX) this.#marked.clear();
    this.#marked.set(name, { rows, sql, mark });
    return rows;
  }

  /**
   * Returns a statement's cached rows, which may be stale, or undefined once they expire. They
   * expire when running the statement again fits into its CPU budget.
   */
  recall(name: string): Readonly<Recalled> | undefined {
    const known = this.#recalled.get(name);
    if (known === undefined || performance.now() >= known.untilMs) return undefined;
    known.usedAtMs = performance.now();
    return known;
  }

  /** Reads rows, and caches them for `recall`. */
  async read(name: string, { sql, read }: Statement, mark: symbol): Promise<readonly Row[]> {
    const [before, startMs] = [process.cpuUsage(), performance.now()];
    const rows = await read(sql);
    const { user, system } = process.cpuUsage(before);
    // The statement's cost is the process's CPU time, capped at the elapsed time: that CPU time
    // includes concurrent statements, and this statement uses only one thread.
    const costMs = Math.min((user + system) / 1_000, performance.now() - startMs);
    if (this.#recalled.size >= KEPT_MAX) this.#recalled.clear();
    const usedAtMs = performance.now();
    this.#recalled.delete(name);
    const others = [...this.#recalled.values()].filter(
      (each) => usedAtMs < each.usedAtMs + USED_MS,
    );
    const share = Math.min(SHARE, SHARE_OF_ALL / (others.length + 1));
    const untilMs = usedAtMs + costMs / share;
    this.#recalled.set(name, { rows, mark, untilMs, usedAtMs });
    return rows;
  }
}
