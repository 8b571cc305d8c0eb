import type { InvocationDisplayState } from "#core/filter-words/index";

/**
 * A kind of change to the SQL index, on which a cached result depends:
 * - a state: any change to the invocations in that state
 * - `no longer …`: an invocation has left that state
 * - `any`: any change
 * - a number from `timeSliceOf`: a change to the invocations that ended in that time slice
 */
export type IndexChangeKind =
  InvocationDisplayState | `no longer ${InvocationDisplayState}` | "any" | number;

/**
 * The length of the time slices by which cached counts of ended invocations are invalidated. It
 * must divide a minute evenly.
 */
export const TIME_SLICE_MS = 15_000;
/**
 * Time slice numbers wrap around at this count, which bounds the number of version markers. A
 * collision only invalidates a cached result needlessly.
 */
const SLICES = 1_009;

export function timeSliceOf(timeMs: number): number {
  return Math.floor(timeMs / TIME_SLICE_MS) % SLICES;
}

/**
 * Tracks which invocation states have changed, so that readers can tell whether their cached
 * results are still valid.
 */
export class IndexVersionMarkers {
  #all = Symbol();
  readonly #marks = new Map<IndexChangeKind, symbol>();
  readonly #noted = new Set<IndexChangeKind>();

  /**
   * Returns a version marker: a symbol that stays the same until a change of this kind is
   * published.
   */
  of(change: IndexChangeKind): symbol {
    return this.#marks.get(change) ?? this.#all;
  }

  noteAdded(state: InvocationDisplayState, completedAtMs: number | undefined): void {
    if (completedAtMs !== undefined) this.#noted.add(timeSliceOf(completedAtMs));
    if (!this.#noted.has(state)) this.#noted.add("any").add(state);
  }

  noteRemoved(state: InvocationDisplayState, completedAtMs: number | undefined): void {
    this.noteAdded(state, completedAtMs);
    this.#noted.add(`no longer ${state}`);
  }

  /**
   * Renews the version markers of the recorded changes. Call it once those changes are committed.
   */
  publish(): void {
    for (const change of this.#noted) this.#marks.set(change, Symbol());
    this.#noted.clear();
  }

  /** Renews all version markers, for when anything may have changed. */
  publishAll(): void {
    this.#all = Symbol();
    this.#marks.clear();
  }
}
