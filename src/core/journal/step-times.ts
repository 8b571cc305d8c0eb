/** Analyses where an invocation spends its time. The console imports this file too. */

export interface TimeSpan {
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * Returns the steps that determined the total duration, in order: the step that ended last, the
 * last step to end before that one began, and so on. Speeding up any other step would not help.
 */
export function criticalPath<T extends TimeSpan>(spans: readonly T[]): readonly T[] {
  const latestFirst = spans
    .filter(({ startMs, endMs }) => endMs > startMs)
    .sort((left, right) => right.endMs - left.endMs || left.startMs - right.startMs);
  const path: T[] = [];
  for (const span of latestFirst) {
    if (span.endMs <= (path.at(-1)?.startMs ?? span.endMs)) path.push(span);
  }
  return path.reverse();
}

/** The name under which timings list the waits for permits. */
export const PERMIT_CALL_NAME = "stet.limits / acquire";

const NAME_LENGTH_MAX = 200;

/** Replaces the words that contain digits: `fetch page 7` becomes `fetch page …`. */
export function stepNamePatternOf(name: string): string {
  return name
    .slice(0, NAME_LENGTH_MAX)
    .replaceAll(/[\w-]+/g, (word) => (/\d/.test(word) ? "…" : word));
}

/**
 * Returns a key that is equal for steps that do the same work, within one invocation and across the
 * invocations of a handler.
 */
export function stepGroupKeyOf({
  kind,
  name,
}: {
  readonly kind: string;
  readonly name: string;
}): string {
  return `${kind} ${kind === "call" ? name : stepNamePatternOf(name)}`;
}
