import type { State } from "#core/filter-words/index";

/** A change among the invocations in a state, only that some have left it, or any at all. */
export type StateChange = State | `no longer ${State}` | "any";

/** Tells readers whether what they have counted of a state is still true. */
export class StateMarks {
  #all = Symbol();
  readonly #marks = new Map<StateChange, symbol>();
  readonly #noted = new Set<StateChange>();

  /** The same until such a change is published. */
  of(change: StateChange): symbol {
    return this.#marks.get(change) ?? this.#all;
  }

  noteAdded(state: State): void {
    this.#noted.add("any").add(state);
  }

  noteRemoved(state: State): void {
    this.#noted.add("any").add(state).add(`no longer ${state}`);
  }

  /** Once what was noted is committed. */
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
