/** Builds rows from several steps, for `step-groups.ts` and `approvals.ts`. */
import type { Step, StepGroup } from "./step.ts";

/** A search for the steps that belong together gives up after this many. */
const SEARCHED_MAX = 200;

/** Returns the journal's steps that a row stands for. */
export function partsOf(step: Step): readonly Step[] {
  return step.group?.parts ?? [step];
}

/** Returns a row that lasts as long as all its parts, with the name and result of its lead. */
export function joinSteps(
  given: readonly (Step | undefined)[],
  details: Partial<Omit<StepGroup, "parts">>,
): Step {
  const parts = given.filter((part) => part !== undefined).sort((a, b) => a.index - b.index);
  const { lead } = details;
  const isOpen = parts.some(({ endMs }) => endMs === undefined);
  return {
    index: parts[0]?.index ?? 0,
    kind: lead?.kind ?? "",
    name: lead?.name ?? "",
    startMs: parts[0]?.startMs ?? 0,
    endMs: isOpen ? undefined : Math.max(...parts.map(({ endMs = 0 }) => endMs)),
    endIndex: isOpen ? undefined : Math.max(...parts.map(({ endIndex = 0 }) => endIndex)),
    works: lead?.kind === "run",
    input: lead?.input,
    result: lead?.result,
    failure: lead?.failure ?? parts.find(({ failure }) => failure !== undefined)?.failure,
    stack: lead?.stack,
    calledId: undefined,
    wakeAtMs: undefined,
    group: { permits: [], ...details, parts },
  };
}

/** Puts each group in the place of its first part, and removes its other parts. */
export function replaceParts(steps: readonly Step[], groups: readonly Step[]): readonly Step[] {
  const groupAt = new Map(
    groups.flatMap((group) => partsOf(group).map(({ index }) => [index, group] as const)),
  );
  return steps.flatMap((step) => {
    const group = groupAt.get(step.index) ?? step;
    return group.index === step.index ? [group] : [];
  });
}

/** Returns the steps that began between two journal indexes, or undefined if they are too many. */
export function stepsBetween(
  steps: readonly Step[],
  after: number,
  before: number,
): readonly Step[] | undefined {
  const [from, to] = [countUpTo(steps, after), countUpTo(steps, before - 1)];
  return to - from > SEARCHED_MAX ? undefined : steps.slice(from, to);
}

/** Returns the first steps that began after a journal index. */
export function stepsAfter(steps: readonly Step[], after: number): readonly Step[] {
  const from = countUpTo(steps, after);
  return steps.slice(from, from + SEARCHED_MAX);
}

function countUpTo(steps: readonly Step[], index: number): number {
  let [low, high] = [0, steps.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((steps[middle]?.index ?? 0) <= index) low = middle + 1;
    else high = middle;
  }
  return low;
}
