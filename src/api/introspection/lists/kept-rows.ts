import process from "node:process";
import type { Row } from "./row-source.ts";

/** Each slow statement of answers that are renewed may take this part of a core. */
const SHARE = 0.002;
/** All of them together. */
const SHARE_OF_ALL = 0.008;
/** A statement that was not asked for in this time needs no share. */
const USED_MS = 15_000;
const KEPT_MAX = 200;

interface Recalled {
  readonly rows: readonly Row[];
  /** Of the index when they were read. */
  readonly mark: symbol;
  readonly untilMs: number;
  usedAtMs: number;
}

interface Marked {
  readonly rows: readonly Row[];
  readonly sql: string;
  readonly mark: symbol;
}

/** A statement, and the connection that would run it. */
interface Statement {
  readonly sql: string;
  readonly read: (sql: string) => Promise<readonly Row[]>;
}

/** Rows of statements that pages ask again and again. */
export class KeptRows {
  readonly #recalled = new Map<string, Recalled>();
  readonly #marked = new Map<string, Marked>();

  /** Reads again when the statement or the mark is another one. */
  async whileSame(name: string, { sql, read }: Statement, mark: symbol): Promise<readonly Row[]> {
    const known = this.#marked.get(name);
    if (known?.mark === mark && known.sql === sql) return known.rows;
    const rows = await read(sql);
    if (this.#marked.size >= KEPT_MAX) this.#marked.clear();
    this.#marked.set(name, { rows, sql, mark });
    return rows;
  }

  /** Rows that may be old, since reading them again would cost too much yet. */
  recall(name: string): Readonly<Recalled> | undefined {
    const known = this.#recalled.get(name);
    if (known === undefined || performance.now() >= known.untilMs) return undefined;
    known.usedAtMs = performance.now();
    return known;
  }

  /** Reads rows that `recall` has for a while then. */
  async read(name: string, { sql, read }: Statement, mark: symbol): Promise<readonly Row[]> {
    const [before, startMs] = [process.cpuUsage(), performance.now()];
    const rows = await read(sql);
    const { user, system } = process.cpuUsage(before);
    // The process may run other statements meanwhile, and this one has a single thread.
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
