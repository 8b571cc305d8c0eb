/**
 * Lays out a flame chart: the steps of a run as bars that do not overlap, with the callee's steps
 * below each call.
 */
import { criticalPath } from "#core/journal/step-times";
import type { TimeInterval } from "./axis.ts";
import type { Step } from "./step.ts";

export interface FlameChartBar {
  readonly step: Step;
  /** The run that the step belongs to. */
  readonly runId: string;
  /** The index of the parent call's bar in the flame chart, or -1 for steps of the root run. */
  readonly parent: number;
  readonly startMs: number;
  /** The end of the step, or of its callee's steps if they end later. */
  readonly endMs: number;
  readonly row: number;
}

/** Concurrent steps beyond this many rows are drawn over each other. */
const ROWS_MAX = 200;
/**
 * A gap between two steps counts as busy time if it is shorter than this fraction of the displayed
 * time range.
 */
const PAUSE_PART = 1 / 500;

/**
 * Lays out the bars of a flame chart. Each step goes into the first row that has space for it and
 * for its callee's steps below.
 *
 * @param untilMs the end time for steps that have no result yet
 */
export function layOutFlames(
  id: string,
  steps: readonly Step[],
  called: ReadonlyMap<string, readonly Step[]>,
  untilMs: number,
): readonly FlameChartBar[] {
  const flames: { -readonly [K in keyof FlameChartBar]: FlameChartBar[K] }[] = [];
  /** Adds the steps of a run, starting at row 0, and returns the number of rows that they use. */
  const add = (runId: string, own: readonly Step[], parent: number): number => {
    /** For each row, the time until which it is occupied. */
    const taken: number[] = [];
    for (const step of own) {
      const at = flames.length;
      const { startMs, calledId = "", endMs = Math.max(untilMs, startMs) } = step;
      flames.push({ step, runId, parent, startMs, endMs, row: 0 });
      const inner = called.get(calledId);
      const height = 1 + (inner === undefined ? 0 : add(calledId, inner, at));
      const block = flames.slice(at);
      const lastMs = block.reduce((last, flame) => Math.max(last, flame.endMs), endMs);
      let row = 0;
      while (row < ROWS_MAX && taken.slice(row, row + height).some((until) => until > startMs)) {
        row += 1;
      }
      for (const flame of block) flame.row += flame === block[0] ? row : row + 1;
      for (let each = row; each < row + height; each += 1) taken[each] = lastMs;
      if (block[0] !== undefined) block[0].endMs = lastMs;
    }
    return taken.length;
  };
  add(id, steps, -1);
  return flames;
}

/**
 * Whether the handler itself executes during a step. Calls and sends do not count, since their bars
 * last as long as the callee.
 */
export function isExecutingStep({ works, calledId }: Step): boolean {
  return works && calledId === undefined;
}

/** Returns the bars that overlap `time`, or all bars if `time` is undefined. */
export function flameBarsInRange<T extends Pick<FlameChartBar, "startMs" | "endMs">>(
  flames: readonly T[],
  time: Pick<FlameChartBar, "startMs" | "endMs"> | undefined,
): readonly T[] {
  if (time === undefined) return flames;
  return flames.filter(({ startMs, endMs }) => {
    return startMs <= time.endMs && (startMs >= time.startMs || endMs > time.startMs);
  });
}

/**
 * Returns the intervals in which any handler executes, so that the time axis can collapse the idle
 * time between them. Intervals that almost touch are merged.
 */
export function busyIntervalsOf(
  flames: readonly FlameChartBar[],
  startMs: number,
  endMs: number,
): TimeInterval[] {
  const closeMs = (endMs - startMs) * PAUSE_PART;
  const busy: { startMs: number; endMs: number; works: boolean }[] = [];
  const work = flames
    .filter((each) => isExecutingStep(each.step) && each.endMs >= startMs && each.startMs <= endMs)
    .sort((left, right) => left.startMs - right.startMs);
  for (const flame of work) {
    const last = busy.at(-1);
    const until = Math.min(endMs, flame.endMs);
    if (last !== undefined && flame.startMs <= last.endMs + closeMs) {
      last.endMs = Math.max(last.endMs, until);
    } else busy.push({ startMs: Math.max(startMs, flame.startMs), endMs: until, works: true });
  }
  return [{ startMs, endMs, works: false }, ...busy];
}

/**
 * Returns the critical path: the bars that determined the duration of the root run, including those
 * inside its calls.
 */
export function criticalPathBars(flames: readonly FlameChartBar[]): ReadonlySet<FlameChartBar> {
  // Use the end time of the step, not of its bar. The bar of a one-way call extends to the callee's
  // end, but the caller did not wait for that.
  const spans = flames.map((flame, at) => {
    return { ...flame, at, endMs: flame.step.endMs ?? flame.endMs };
  });
  const inside = Map.groupBy(spans, ({ parent }) => parent);
  const pathIn = (parent: number): readonly FlameChartBar[] =>
    criticalPath(inside.get(parent) ?? []).flatMap(({ at }) => [
      flames[at] as FlameChartBar,
      ...pathIn(at),
    ]);
  return new Set(pathIn(-1));
}
