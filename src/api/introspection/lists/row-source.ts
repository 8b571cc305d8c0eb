import type { State, Term } from "#core/filter-words/index";
import { formatTime } from "#core/model/index";
import type { StateChange } from "../sql-index/state-marks.ts";

/** A row with values that JavaScript has itself. */
export type Row = Readonly<Record<string, unknown>>;

/** A table with the columns of the index. */
export interface RowSource {
  /** As statements name it. */
  readonly table: string;
  /** False if it has only what runs on this node. */
  readonly isWhole: boolean;
  /** What those terms of the question find that look at payloads. */
  readonly found?: ReadonlyMap<Term, string> | undefined;
  read(sql: string): Promise<readonly Row[]>;
  /**
   * As `read`, for a statement whose rows only such a change can alter; it is not run again before.
   *
   * @param name the same for statements that replace each other
   */
  readAfter(change: StateChange, name: string, sql: string): Promise<readonly Row[]>;
  /**
   * As `read`, for what costs much and changes little: answers that are asked for again and again
   * get rows that are some seconds old.
   *
   * @param name the same for statements that differ in times only
   */
  recall(name: string, sql: string): Promise<readonly Row[]>;
}

/** Rows of a statement for each of some states, read again for those states that have changed. */
export async function readByState(
  source: RowSource,
  { name, states }: { readonly name: string; readonly states: readonly State[] },
  sqlOf: (isInState: string, state: State) => string,
): Promise<readonly Row[]> {
  const rows: (readonly Row[])[] = [];
  for (const state of states) {
    rows.push(
      await source.readAfter(state, `${name} ${state}`, sqlOf(`state = '${state}'`, state)),
    );
  }
  return rows.flat();
}

/** A moment, as a constant: with `now()` the engine would not skip what lies elsewhere. */
export function timeBefore(agoMs: number): string {
  return timeAt(Math.floor(Date.now() - agoMs));
}

export function timeAt(timeMs: number): string {
  return `TIMESTAMPTZ '${formatTime(timeMs)}'`;
}

/** Milliseconds since 1970 as a text. */
export function timeOf(value: unknown): string | null {
  return value === null || value === undefined ? null : formatTime(Number(value));
}

export function textOrNull(value: unknown): string | null {
  return value === null || value === undefined ? null : String(value);
}
