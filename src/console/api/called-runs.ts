import type { Step } from "../model/step.ts";
import { getJournal } from "./run.ts";

const CONCURRENT_READS = 4;

export interface CalleeJournals {
  /** The journal steps of each called invocation, by its id. */
  readonly called: ReadonlyMap<string, readonly Step[]>;
  /**
   * Number of called invocations whose journals were not fetched because of the limit `runsMax`.
   * They may have made further calls.
   */
  readonly leftCount: number;
  /** Number of called invocations whose journal could not be read, or was read only in part. */
  readonly lostCount: number;
}

interface ReadOptions {
  /** The result of the previous read. */
  readonly known: CalleeJournals | undefined;
  /** Maximum number of invocations to read, including those in `known`. */
  readonly runsMax: number;
  /** Whether a call is visible on screen. The journals of visible calls are fetched first. */
  readonly isInView: (call: Step) => boolean;
  readonly signal: AbortSignal;
}

/**
 * Reads the journal steps of the invocations that `steps` called, and recursively of the
 * invocations that those called.
 */
export async function readCalleeJournals(
  steps: readonly Step[],
  { known, runsMax, isInView, signal }: ReadOptions,
): Promise<CalleeJournals> {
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
    const calls = (near.length > 0 ? near : far).splice(0, CONCURRENT_READS);
    readCount += calls.length;
    const read = calls.map(async ({ calledId: id = "" }) => {
      const before = known?.called.get(id);
      // A completed invocation does not change, so reuse its steps.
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
