/** Where the state that a handler knows from its steps is not the state of its object. */
import { decodeJson } from "#base/json-bytes";
import { compareBytes, type InvocationId, type JournalEntry } from "#core/model/index";
import { factsOfKind } from "./step-kinds.ts";
import { type Step, StepReader } from "./step-reader.ts";

/** A key of the state that is not as the steps have last read or written it. */
export interface StaleValue {
  readonly name: string;
  /** Undefined: it had no value. `listed`: the steps have only seen that it has one. */
  readonly seen: Uint8Array | "listed" | undefined;
  readonly now: Uint8Array | undefined;
}

/**
 * Compares the state with what the entries up to `lastIndex` have read and written. Writes count,
 * since they are not repeated, and SDKs answer later reads from them.
 *
 * @param readState called only if these entries use the state
 */
export function findStaleState(
  { id, entries }: { readonly id: InvocationId; readonly entries: readonly JournalEntry[] },
  lastIndex: number,
  readState: () => ReadonlyMap<string, Uint8Array>,
): readonly StaleValue[] {
  const reader = new StepReader(id);
  // The result of a lazy read may come behind the last entry.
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

/** `isWhole`: the handler takes it that there are no other keys. */
function knownFrom(steps: readonly Step[]) {
  let values = new Map<string, StaleValue["seen"]>();
  let isWhole = false;
  for (const { kind, name, input, result, endMs } of steps) {
    const { state } = factsOfKind(kind);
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
