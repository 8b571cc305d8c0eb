import type { Step } from "../model/step.ts";
import { getJournal } from "./run.ts";

const AT_ONCE = 4;

export interface CalledRuns {
  /** Steps by the id of the run. */
  readonly called: ReadonlyMap<string, readonly Step[]>;
  /** Calls whose runs were not read; these may have called more. */
  readonly leftCount: number;
  /** Runs of which nothing is kept, or only the beginning can be read. */
  readonly lostCount: number;
}

interface ReadOptions {
  /** What was read before. */
  readonly known: CalledRuns | undefined;
  /** Runs to read at most, those that are known included. */
  readonly runsMax: number;
  /** These come first. */
  readonly isInView: (call: Step) => boolean;
  readonly signal: AbortSignal;
}

/** Reads the steps of runs that were called, and of those that these called. */
export async function readCalledRuns(
  steps: readonly Step[],
  { known, runsMax, isInView, signal }: ReadOptions,
): Promise<CalledRuns> {
  const called = new Map<string, readonly Step[]>();
  const [near, far]: [Step[], Step[]] = [[], []];
  const add = (own: readonly Step[]): void => {
    for (const step of own) {
      if (step.calledId !== undefined) (isInView(step) ? near : far).push(step);
    }
  };
  add(steps);
  let [readCount, lostCount] = [0, 0];
  while (near.length + far.length > 0 && readCount < runsMax) {
    const calls = (near.length > 0 ? near : far).splice(0, AT_ONCE);
    readCount += calls.length;
    const read = calls.map(async ({ calledId: id = "" }) => {
      const before = known?.called.get(id);
      // What has ended stays as it is.
      if (before?.some(({ kind }) => kind === "output")) return { id, steps: before, next: null };
      const journal = await getJournal(id, 0, signal).catch(() => undefined);
      return { id, steps: journal?.steps, next: journal?.next };
    });
    for (const { id, steps: found, next } of await Promise.all(read)) {
      if (next !== null) lostCount += 1;
      if (found === undefined || called.has(id)) continue;
      called.set(id, found);
      add(found);
    }
    signal.throwIfAborted();
  }
  return { called, leftCount: near.length + far.length, lostCount };
}
