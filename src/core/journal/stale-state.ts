/**
 * Finds the state keys whose current value differs from the value that a handler's recorded steps
 * read or wrote.
 */
import { copyBytes } from "#base/copy-bytes";
import { decodeJson } from "#base/json-bytes";
import { compareBytes, type InvocationId, type JournalEntry } from "#core/model/index";
import { traitsOfStepKind } from "./step-kinds.ts";
import { type Step, StepReader } from "./step-reader.ts";

/** A state key whose value differs from the one that the steps last read or wrote. */
export interface StaleStateValue {
  readonly name: string;
  /**
   * The state value as the journal's steps last read or wrote it. It is undefined if the key had no
   * value, and `listed` if the steps saw only the key's name, in a list of keys.
   */
  readonly seen: Uint8Array | "listed" | undefined;
  readonly now: Uint8Array | undefined;
}

/**
 * Returns the state keys whose current value differs from what the journal entries up to
 * `lastIndex` read or wrote. Writes count too, because a replay does not repeat them, and SDKs
 * answer later reads from the written value.
 *
 * @param readState called only if these entries use the state
 */
export function findStaleState(
  { id, entries }: { readonly id: InvocationId; readonly entries: readonly JournalEntry[] },
  lastIndex: number,
  readState: () => ReadonlyMap<string, Uint8Array>,
): readonly StaleStateValue[] {
  const known = new KnownState(id, lastIndex);
  // Decode the whole journal: a state read up to `lastIndex` may have its result in a later entry.
  known.add(entries);
  return known.findStale(readState);
}

/**
 * Reconstructs an object's state as a handler knows it from its journal. It takes the journal in
 * pieces, and keeps only the last value of each key.
 */
export class KnownState {
  readonly #reader: StepReader;
  readonly #lastIndex: number;
  /** The steps that are not applied yet, since the first of them still waits for its result. */
  readonly #pending = new Set<Step>();
  #values = new Map<string, StaleStateValue["seen"]>();
  /** True if the steps listed or cleared all keys, so the handler assumes there are no others. */
  #isWhole = false;

  /** @param lastIndex steps after this entry do not count */
  constructor(id: InvocationId, lastIndex = Number.POSITIVE_INFINITY) {
    this.#reader = new StepReader(id);
    this.#lastIndex = lastIndex;
  }

  add(entries: readonly JournalEntry[]): void {
    for (const entry of entries) {
      const step = this.#reader.add(entry);
      if (step === undefined || step.index > this.#lastIndex) continue;
      const { state } = traitsOfStepKind(step.kind);
      if (state !== undefined || step.kind === "get-state-keys") this.#pending.add(step);
    }
    for (const step of this.#pending) {
      if (step.endMs === undefined) break;
      this.#apply(step);
    }
  }

  /**
   * Compares the known state with the present one. Call it after the last piece.
   * @param readState called only if the steps use the state
   */
  findStale(readState: () => ReadonlyMap<string, Uint8Array>): readonly StaleStateValue[] {
    for (const step of this.#pending) this.#apply(step);
    const values = this.#values;
    if (values.size === 0 && !this.#isWhole) return [];
    const state = readState();
    return [...new Set([...values.keys(), ...(this.#isWhole ? state.keys() : [])])]
      .map((name) => ({ name, seen: values.get(name), now: state.get(name) }))
      .filter(({ seen, now }) => {
        if (seen === undefined || now === undefined) return seen !== now;
        return seen !== "listed" && compareBytes(seen, now) !== 0;
      });
  }

  #apply(step: Step): void {
    this.#pending.delete(step);
    const { kind, name, input, result, endMs } = step;
    const { state } = traitsOfStepKind(kind);
    // A view would keep its whole piece of the journal in memory.
    const copy = (value: Uint8Array | undefined) => value && copyBytes(value, 0, value.length);
    if (kind === "clear-all-state") [this.#values, this.#isWhole] = [new Map(), true];
    else if (state === "writes") this.#values.set(name, copy(input));
    else if (state === "reads" && endMs !== undefined) this.#values.set(name, copy(result));
    else if (kind === "get-state-keys" && result !== undefined) {
      const listed = decodeJson<string[]>(result);
      this.#values = new Map(listed.map((key) => [key, this.#values.get(key) ?? "listed"]));
      this.#isWhole = true;
    }
  }
}
