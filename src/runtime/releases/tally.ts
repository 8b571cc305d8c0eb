/** What the calls of both sides of a release did, counted in groups. */
import type { SideFigures } from "#core/api-types/releases";
import { GROUP_COUNT } from "#runtime/schema/split";

/** The numbers of one group. `logMs` is the sum of the logarithms of the `timed` durations. */
export const COUNTS = {
  calls: 0,
  failed: 1,
  terminal: 2,
  succeeded: 3,
  timed: 4,
  logMs: 5,
  /** Calls that have failed and not recovered, or whose first attempt hangs. */
  stuck: 6,
} as const;
export type Count = keyof typeof COUNTS;

const GROUP_LENGTH = Object.keys(COUNTS).length;
/** The groups of the new side come first, then those of the old one. */
export const CELL_COUNT = 2 * GROUP_COUNT;

export type Tally = number[];

export function emptyTally(): Tally {
  return new Array<number>(CELL_COUNT * GROUP_LENGTH).fill(0);
}

export function cellOf(isNew: boolean, group: number): number {
  return isNew ? group : GROUP_COUNT + group;
}

export function isNewCell(cell: number): boolean {
  return cell < GROUP_COUNT;
}

export function read(tally: Tally, cell: number, count: Count): number {
  return tally[cell * GROUP_LENGTH + COUNTS[count]] ?? 0;
}

export function add(tally: Tally, cell: number, count: Count, amount = 1): void {
  tally[cell * GROUP_LENGTH + COUNTS[count]] = read(tally, cell, count) + amount;
}

/** Durations count by their logarithm, so that a few very slow calls do not decide. */
export function addDuration(tally: Tally, cell: number, durationMs: number): void {
  add(tally, cell, "timed");
  add(tally, cell, "logMs", Math.log1p(durationMs));
}

export function sumOf(tallies: readonly Tally[]): Tally {
  return emptyTally().map((_, at) => tallies.reduce((sum, tally) => sum + (tally[at] ?? 0), 0));
}

export function totalOf(tally: Tally, isNew: boolean, count: Count): number {
  let total = 0;
  for (let group = 0; group < GROUP_COUNT; group++)
    total += read(tally, cellOf(isNew, group), count);
  return total;
}

export function figuresOf(tally: Tally, isNew: boolean): SideFigures {
  const total = (count: Count) => totalOf(tally, isNew, count);
  const typicalMs = Math.expm1(total("logMs") / total("timed"));
  return {
    calls: total("calls"),
    failed: total("failed"),
    terminal: total("terminal"),
    succeeded: total("succeeded"),
    typical_ms: Number.isNaN(typicalMs) ? null : Math.round(typicalMs * 10) / 10,
  };
}

/** The calls of one handler that began while a release had one share, on one node or on all. */
export interface Cohort {
  /** The change in the history of the release that set the share. */
  readonly step: number;
  readonly handler: string;
  readonly whole: Tally;
  /** What happened in the last one to two minutes. */
  readonly recent: Tally;
}
