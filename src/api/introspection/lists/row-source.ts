import type { FilterTerm, InvocationDisplayState } from "#core/filter-words/index";
import { formatRfc3339 } from "#core/model/index";
import type { IndexChangeKind } from "../sql-index/state-marks.ts";

/** A result row with plain JavaScript values. */
export type Row = Readonly<Record<string, unknown>>;

/**
 * The table from which list queries read: the SQL index, or a temporary table with the same
 * columns.
 */
export interface InvocationRowSource {
  /** The table's name or subquery, for use in FROM. */
  readonly table: string;
  /** False if the table has only some invocations, since the index is being built. */
  readonly isWhole: boolean;
  /** For each filter term that searches inputs or results, the SQL that selects its matches. */
  readonly found?: ReadonlyMap<FilterTerm, string> | undefined;
  read(sql: string): Promise<readonly Row[]>;
  /**
   * Runs a statement, and caches its rows until a change of the kind `change` reaches the SQL
   * index. The rows must not depend on any other kind of change.
   *
   * @param name the cache key; a new statement with the same name replaces the cached statement
   */
  readAfter(change: IndexChangeKind, name: string, sql: string): Promise<readonly Row[]>;
  /**
   * Reads rows that are expensive and change little. A polled query may get cached rows that are
   * some seconds old.
   *
   * @param name the cache key, which is the same for statements that differ only in their times
   */
  recall(name: string, sql: string): Promise<readonly Row[]>;
}

/**
 * Runs a statement for each of the states. It reuses the cached rows of states that have not
 * changed.
 */
export async function readCachedPerState(
  source: InvocationRowSource,
  { name, states }: { readonly name: string; readonly states: readonly InvocationDisplayState[] },
  sqlOf: (isInState: string, state: InvocationDisplayState) => string,
): Promise<readonly Row[]> {
  const rows: (readonly Row[])[] = [];
  for (const state of states) {
    rows.push(
      await source.readAfter(state, `${name} ${state}`, sqlOf(`state = '${state}'`, state)),
    );
  }
  return rows.flat();
}

/**
 * Returns a past time as an SQL constant. With `now()`, the engine would not skip blocks outside
 * the range.
 */
export function timestampAgoSql(agoMs: number): string {
  return timestampSql(Math.floor(Date.now() - agoMs));
}

export function timestampSql(timeMs: number): string {
  return `TIMESTAMPTZ '${formatRfc3339(timeMs)}'`;
}

/** Formats milliseconds since the Unix epoch as text. Null stays null. */
export function formatTimeOrNull(value: unknown): string | null {
  return value === null || value === undefined ? null : formatRfc3339(Number(value));
}

export function textOrNull(value: unknown): string | null {
  return value === null || value === undefined ? null : String(value);
}
