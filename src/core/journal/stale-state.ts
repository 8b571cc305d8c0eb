/**
 * Finds the state keys whose current value differs from the value that a handler's recorded steps
 * read or wrote.
 */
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
  const reader = new StepReader(id);
  // Decode the whole journal: a state read up to `lastIndex` may have its result in a later entry.
  const steps = new Set(entries.flatMap((entry) => reader.add(entry) ?? []));
  const { values, isWhole } = knownFrom([...steps].filter(({ index }) => index <= lastIndex));
  if (values.size === 0 && !isWhole) return [];
  const state = readState();
  return [...new Set([...values.keys(), ...(isWhole ? state.keys() : [])])]
    .map((name) => ({ name, seen: values.get(name), now: state.get(name) }))
    .filter(({ seen, now }) => {
      if (seen === undefined || now === undefined) return seen !== now;
      return seen !== "listed" && compareBytes(seen, now) !== 0;
    });
}

/**
 * Reconstructs an object's state as the handler knows it from these steps. The returned `isWhole`
 * is true if the steps listed or cleared all keys, so that the handler assumes there are no others.
 */
function knownFrom(steps: readonly Step[]) {
  let values = new Map<string, StaleStateValue["seen"]>();
  let isWhole = false;
  for (const { kind, name, input, result, endMs } of steps) {
    const { state } = traitsOfStepKind(kind);
    if (kind === "clear-all-state") [values, isWhole] = [new Map(), true];
    else if (state === "writes") values.set(name, input);
    else if (state === "reads" && endMs !== undefined) values.set(name, result);
    else if (kind === "get-state-keys" && result !== undefined) {
      const listed = decodeJson<string[]>(result);
      values = new Map(listed.map((key) => [key, values.get(key) ?? "listed"]));
      isWhole = true;
    }
  }
  return { values, isWhole };
}
