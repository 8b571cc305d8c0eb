/**
 * Call counters for the old and the new deployment of a gradual release. Each deployment's calls
 * are hashed into groups, and a tally has one cell of counters for each deployment and group.
 */
import type { ReleaseSideStats } from "#core/api-types/releases";
import type { BlockingCaller } from "#core/model/index";
import { TALLY_HASH_GROUP_COUNT } from "#runtime/schema/split";

/**
 * The offset of each counter in a cell. `logMs` is the sum of the logarithms of the `timed`
 * durations. Nodes of different versions exchange tallies as arrays, so this layout is fixed: add
 * new counters to `CohortProgress`.
 */
export const TALLY_COUNTER_OFFSETS = {
  calls: 0,
  failed: 1,
  terminal: 2,
  succeeded: 3,
  timed: 4,
  logMs: 5,
  /** Calls that have failed and not recovered, or whose first attempt hangs. */
  stuck: 6,
} as const;
export type TallyCounter = keyof typeof TALLY_COUNTER_OFFSETS;

const GROUP_LENGTH = Object.keys(TALLY_COUNTER_OFFSETS).length;
/**
 * Number of counter cells in a tally. The cells of the new deployment come first, followed by those
 * of the old deployment.
 */
export const TALLY_CELL_COUNT = 2 * TALLY_HASH_GROUP_COUNT;

export type ReleaseTally = number[];

export function emptyTally(): ReleaseTally {
  return new Array<number>(TALLY_CELL_COUNT * GROUP_LENGTH).fill(0);
}

export function tallyCellIndex(isNew: boolean, group: number): number {
  return isNew ? group : TALLY_HASH_GROUP_COUNT + group;
}

export function isNewDeploymentCell(cell: number): boolean {
  return cell < TALLY_HASH_GROUP_COUNT;
}

export function readTallyCounter(tally: ReleaseTally, cell: number, count: TallyCounter): number {
  return tally[cell * GROUP_LENGTH + TALLY_COUNTER_OFFSETS[count]] ?? 0;
}

export function addToTallyCounter(
  tally: ReleaseTally,
  cell: number,
  count: TallyCounter,
  amount = 1,
): void {
  tally[cell * GROUP_LENGTH + TALLY_COUNTER_OFFSETS[count]] =
    readTallyCounter(tally, cell, count) + amount;
}

/**
 * Counts a timed call, and adds the logarithm of its duration, so that a few very slow calls do not
 * dominate.
 */
export function addTallyDuration(tally: ReleaseTally, cell: number, durationMs: number): void {
  addToTallyCounter(tally, cell, "timed");
  addToTallyCounter(tally, cell, "logMs", Math.log1p(durationMs));
}

export function sumTallies(tallies: readonly ReleaseTally[]): ReleaseTally {
  const sum = emptyTally();
  for (const tally of tallies) {
    for (let at = 0; at < sum.length; at++) sum[at] = (sum[at] ?? 0) + (tally[at] ?? 0);
  }
  return sum;
}

/**
 * Raises each cell's count of started `calls` to at least the number that ended or failed. A start
 * is missing from the tally if it preceded the counted minutes, or was counted on a node that has
 * restarted since.
 */
export function withUncountedStarts(tally: ReleaseTally): ReleaseTally {
  for (let cell = 0; cell < TALLY_CELL_COUNT; cell++) {
    const of = (count: TallyCounter) => readTallyCounter(tally, cell, count);
    const missed = Math.max(of("succeeded") + of("terminal"), of("failed")) - of("calls");
    if (missed > 0) addToTallyCounter(tally, cell, "calls", missed);
  }
  return tally;
}

export function sumTallyCounter(tally: ReleaseTally, isNew: boolean, count: TallyCounter): number {
  let total = 0;
  for (let group = 0; group < TALLY_HASH_GROUP_COUNT; group++)
    total += readTallyCounter(tally, tallyCellIndex(isNew, group), count);
  return total;
}

export function releaseSideStatsOf(tally: ReleaseTally, isNew: boolean): ReleaseSideStats {
  const total = (count: TallyCounter) => sumTallyCounter(tally, isNew, count);
  const typicalMs = Math.expm1(total("logMs") / total("timed"));
  return {
    calls: total("calls"),
    failed: total("failed"),
    terminal: total("terminal"),
    succeeded: total("succeeded"),
    typical_ms: Number.isNaN(typicalMs) ? null : Math.round(typicalMs * 10) / 10,
  };
}

/**
 * The calls of one handler that began during one step of a release, as counted on one node or on
 * all nodes.
 */
export interface ReleaseCohort {
  /**
   * The release step in which the calls began, as an index into the release's history of traffic
   * shares.
   */
  readonly step: number;
  readonly handler: string;
  readonly whole: ReleaseTally;
  /** The counts of the last one to two minutes. */
  readonly recent: ReleaseTally;
  /**
   * Counts and times of suspended and blocking calls. Nodes of version 0.4.0 omit this field, and
   * count a call as a success when it suspends.
   */
  readonly progress?: CohortProgress;
}

/** The progress of a cohort's calls. Times are in milliseconds since the Unix epoch. */
export interface CohortProgress {
  /** Number of calls on the new deployment whose first attempt has suspended. */
  suspended: number;
  /** Number of calls on the new deployment that ended in an attempt other than their first. */
  endedLater: number;
  /**
   * Set if each call of the handler blocks the other calls of its key or singleton until it ends.
   */
  blocks?: BlockingCaller["blocks"] | undefined;
  /**
   * The last time that a call which blocks other calls ended, or continued after a failure, on
   * either deployment.
   */
  movedAtMs: number;
  /**
   * The time since which a call that blocks other calls, or its callee, has been failing on the new
   * deployment. It is set after 30 s of failures, or when the call is paused.
   */
  blockedSinceMs?: number | undefined;
}
