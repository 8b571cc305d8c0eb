/** A run as it was at some moment. */
import type { PastValue, StateHistory } from "#core/api-types/views";
import type { Step } from "./step.ts";

/** When something happened, in order; the first is just before everything. */
export function momentsOf(steps: readonly Step[], others: readonly number[]): readonly number[] {
  const times = new Set(others);
  for (const { startMs, endMs = startMs } of steps) times.add(startMs).add(endMs);
  const sorted = [...times].sort((left, right) => left - right);
  return [(sorted[0] ?? 0) - 1, ...sorted];
}

/** The moment before or after another; undefined is the present, which comes last. */
export function nextMoment(
  moments: readonly number[],
  atMs: number | undefined,
  direction: -1 | 1,
): number | undefined {
  if (direction === 1) return atMs === undefined ? atMs : moments.find((each) => each > atMs);
  const from = atMs ?? moments.at(-1) ?? 0;
  return moments.findLast((each) => each < from) ?? moments[0];
}

/** Without the result, if that came later. */
export function stepAsOf(step: Step, atMs: number): Step {
  if (step.endMs === undefined || step.endMs <= atMs) return step;
  return { ...step, endMs: undefined, result: undefined, failure: undefined };
}

/** A value of the state at a moment. */
export interface ValueThen extends Omit<PastValue, "source"> {
  /** `written`: while the run was under way. */
  readonly source: PastValue["source"] | "written";
  /** What it is at the end of the run, if it is written after that moment. */
  readonly becomes?: PastValue["value"];
}

/** Leaves out names that have no value, then and later. */
export function stateAsOf({ before, changes }: StateHistory, atMs: number): readonly ValueThen[] {
  const values = new Map<string, ValueThen>(before.map((each) => [each.name, each]));
  for (const { name: changed, value, at, invocation } of changes) {
    const isPast = Date.parse(at) <= atMs;
    for (const name of changed === null ? values.keys() : [changed]) {
      const known = values.get(name);
      if (known === undefined) continue;
      const written = { name, value, invocation, source: "written" } as const;
      values.set(name, isPast ? written : { ...known, becomes: value });
    }
  }
  return [...values.values()].filter(
    ({ value, becomes, source }) => value !== null || becomes || source === "unknown",
  );
}
