import type { State } from "#core/filter-words/index";

/**
 * A kind of change that a reader can watch: any change among the invocations in a state, only
 * departures from a state, or any change at all. A number comes from `sliceOf`, and means a change
 * among the invocations that ended in that slice of time.
 */
export type StateChange = State | `no longer ${State}` | "any" | number;

/** The length of a slice of time; it divides a minute. */
export const SLICE_MS = 15_000;
/**
 * Slice numbers wrap around, which bounds the number of marks. A collision only costs another read.
 */
const SLICES = 1_009;

export function sliceOf(timeMs: number): number {
  return Math.floor(timeMs / SLICE_MS) % SLICES;
}

/**
 * Tracks which invocation states have changed, so that readers can tell whether their cached
 * results are still valid.
 */
export class StateMarks {
  #all = Symbol();
  readonly #marks = new Map<StateChange, symbol>();
  readonly #noted = new Set<StateChange>();

  /** Returns the same symbol until such a change is published. */
  of(change: StateChange): symbol {
    return this.#marks.get(change) ?? this.#all;
  }

  noteAdded(state: State, completedAtMs: number | undefined): void {
    if (completedAtMs !== undefined) this.#noted.add(sliceOf(completedAtMs));
    if (!this.#noted.has(state)) this.#noted.add("any").add(state);
  }

  noteRemoved(state: State, completedAtMs: number | undefined): void {
    this.noteAdded(state, completedAtMs);
    this.#noted.add(`no longer ${state}`);
  }

  /** Call this once the noted changes are committed. */
  publish(): void {
    for (const change of this.#noted) this.#marks.set(change, Symbol());
    this.#noted.clear();
  }

  /** Invalidates all marks, for when anything may have changed. */
  publishAll(): void {
    this.#all = Symbol();
    this.#marks.clear();
  }
}
