import type { State } from "#core/filter-words/index";

/**
 * A change among the invocations in a state, only that some have left it, or any change at all. A
 * number comes from `sliceOf`, and means a change among those that ended in this slice of time.
 */
export type StateChange = State | `no longer ${State}` | "any" | number;

/** The length of a slice of time; it divides a minute. */
export const SLICE_MS = 15_000;
/** Numbers of slices repeat, which bounds the marks. A shared number only costs another read. */
const SLICES = 1_009;

export function sliceOf(timeMs: number): number {
  return Math.floor(timeMs / SLICE_MS) % SLICES;
}

/** Tells readers whether what they have counted of a state is still true. */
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

  /** Anything may have changed. */
  publishAll(): void {
    this.#all = Symbol();
    this.#marks.clear();
  }
}
