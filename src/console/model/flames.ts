/** Steps of a run, and below each call those of what it called, as bars that do not overlap. */
import { criticalPath } from "#core/journal/step-times";
import type { Stretch } from "./axis.ts";
import type { Step } from "./step.ts";

export interface Flame {
  readonly step: Step;
  /** The run whose step it is. */
  readonly runId: string;
  /** Place of the call that it belongs to; -1 for steps of the first run. */
  readonly parent: number;
  readonly startMs: number;
  /** Of what it called as well. */
  readonly endMs: number;
  readonly row: number;
}

/** More at the same time are drawn over each other. */
const ROWS_MAX = 200;
/** Pauses that are this small a part of the whole are none. */
const PAUSE_PART = 1 / 500;

/** @param untilMs where steps end that have no result */
export function layOutFlames(
  id: string,
  steps: readonly Step[],
  called: ReadonlyMap<string, readonly Step[]>,
  untilMs: number,
): readonly Flame[] {
  const flames: { -readonly [K in keyof Flame]: Flame[K] }[] = [];
  /** Adds the steps of a run from row 0 on, and returns how many rows they take. */
  const add = (runId: string, own: readonly Step[], parent: number): number => {
    /** Until when each row is taken. */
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

/** Whether the handler itself works in a step: calls and sends last as long as what they called. */
export function isWork({ works, calledId }: Step): boolean {
  return works && calledId === undefined;
}

/** Flames of a stretch of time, if there is one. */
export function within<T extends Pick<Flame, "startMs" | "endMs">>(
  flames: readonly T[],
  time: Pick<Flame, "startMs" | "endMs"> | undefined,
): readonly T[] {
  if (time === undefined) return flames;
  return flames.filter(({ startMs, endMs }) => {
    return startMs <= time.endMs && (startMs >= time.startMs || endMs > time.startMs);
  });
}

/** When any handler works, for an axis; stretches too close to tell apart are joined. */
export function busyTimes(flames: readonly Flame[], startMs: number, endMs: number): Stretch[] {
  const closeMs = (endMs - startMs) * PAUSE_PART;
  const busy: { startMs: number; endMs: number; works: boolean }[] = [];
  const work = flames
    .filter((each) => isWork(each.step) && each.endMs >= startMs && each.startMs <= endMs)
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

/** The flames that decided how long the first run took, also inside of its calls. */
export function criticalFlames(flames: readonly Flame[]): ReadonlySet<Flame> {
  // The flame of a send lasts as long as what it started, which the run did not wait for.
  const spans = flames.map((flame, at) => {
    return { ...flame, at, endMs: flame.step.endMs ?? flame.endMs };
  });
  const inside = Map.groupBy(spans, ({ parent }) => parent);
  const pathIn = (parent: number): readonly Flame[] =>
    criticalPath(inside.get(parent) ?? []).flatMap(({ at }) => [
      flames[at] as Flame,
      ...pathIn(at),
    ]);
  return new Set(pathIn(-1));
}
