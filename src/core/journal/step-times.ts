/** Where the time of an invocation goes. Pages read this file as well. */

export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * The steps that decided how long it took, in their order: the one that ended last, the one that
 * ended last before that began, and so on. Making any other step faster would not help.
 */
export function criticalPath<T extends Span>(spans: readonly T[]): readonly T[] {
  const latestFirst = spans
    .filter(({ startMs, endMs }) => endMs > startMs)
    .sort((left, right) => right.endMs - left.endMs || left.startMs - right.startMs);
  const path: T[] = [];
  for (const span of latestFirst) {
    if (span.endMs <= (path.at(-1)?.startMs ?? span.endMs)) path.push(span);
  }
  return path.reverse();
}

const NAME_LENGTH_MAX = 200;

/** A name without the words that have digits: `fetch page 7` is `fetch page …`. */
export function patternOf(name: string): string {
  return name
    .slice(0, NAME_LENGTH_MAX)
    .replaceAll(/[\w-]+/g, (word) => (/\d/.test(word) ? "…" : word));
}

/** The same for steps that do the same, within an invocation and in others of its handler. */
export function groupOf({ kind, name }: { readonly kind: string; readonly name: string }): string {
  return `${kind} ${kind === "call" ? name : patternOf(name)}`;
}
