/** Reconstructs a run as it was at an earlier time. */
import type { PastStateValue, StateHistory } from "#core/api-types/views";
import type { Step, StepGroup } from "./step.ts";

/**
 * Returns the sorted times of a run's events: the start and end of each step, and the extra times
 * in `others`. The list begins with a time 1 ms before the first event.
 */
export function runEventTimes(
  steps: readonly Step[],
  others: readonly number[],
): readonly number[] {
  const times = new Set(others);
  for (const { startMs, endMs = startMs } of steps) times.add(startMs).add(endMs);
  const sorted = [...times].sort((left, right) => left - right);
  return [(sorted[0] ?? 0) - 1, ...sorted];
}

/**
 * Returns the event time before or after `atMs`. Undefined stands for the present, which comes
 * last.
 */
export function adjacentEventTime(
  moments: readonly number[],
  atMs: number | undefined,
  direction: -1 | 1,
): number | undefined {
  if (direction === 1) return atMs === undefined ? atMs : moments.find((each) => each > atMs);
  const from = atMs ?? moments.at(-1) ?? 0;
  return moments.findLast((each) => each < from) ?? moments[0];
}

/** Returns the step as it was at `atMs`: without its result, if that arrived later. */
export function stepAsOf(step: Step, atMs: number): Step {
  if (step.endMs === undefined ? step.group === undefined : step.endMs <= atMs) return step;
  const group = step.group && groupAsOf(step.group, atMs);
  return { ...step, endMs: undefined, result: undefined, failure: undefined, group };
}

/** Returns the group of a row that had not ended at `atMs`. */
function groupAsOf({ lead, permits, stream, ...group }: StepGroup, atMs: number): StepGroup {
  return {
    ...group,
    lead: lead && stepAsOf(lead, atMs),
    permits: permits.map((each) => {
      return { ...each, request: stepAsOf(each.request, atMs), used: undefined };
    }),
    ...(stream && { stream: { name: stream.name, isAbandoned: false } }),
  };
}

/** A state entry as it was at an earlier time. */
export interface StateValueAsOf extends Omit<PastStateValue, "source"> {
  /**
   * Where the state value comes from. `written` means that it was written during the run, before
   * the chosen time.
   */
  readonly source: PastStateValue["source"] | "written";
  /** The value at the end of the run, if the entry is written after the chosen time. */
  readonly becomes?: PastStateValue["value"];
}

/**
 * Returns the state as it was at `atMs`. Omits entries that have no value, either then or at the
 * end of the run.
 */
export function stateAsOf(
  { before, changes }: StateHistory,
  atMs: number,
): readonly StateValueAsOf[] {
  const values = new Map<string, StateValueAsOf>(before.map((each) => [each.name, each]));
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
