/**
 * The SQL index stores what an invocation waits for as bits, so that lists can distinguish timers
 * from calls.
 */
import { traitsOfCommand } from "#core/journal/index";
import {
  CANCEL_SIGNAL,
  completionIdsOfCommand,
  type Future,
  isNotificationType,
  type JournalEntry,
  peekNotification,
} from "#core/model/index";

/**
 * Bit flags for what an invocation waits for. `step` is set whenever it awaits any journal command,
 * in addition to the more specific `timer`, `call` or `promise`.
 */
export const AWAIT_KIND_BITS = {
  step: 1,
  timer: 2,
  call: 4,
  promise: 8,
  awakeable: 16,
  namedSignal: 32,
} as const;

/**
 * Most journal entries to search backwards. An awaited command that is further back is reported
 * only with the generic `step` bit.
 */
const ENTRIES_MAX = 2_000;
/**
 * The result of a journal search is cached if the search covered more entries than this. Otherwise
 * it would be repeated for each result that the invocation receives.
 */
const ENTRIES_NEAR = 100;

/** Searches a journal backwards for the commands that a future waits for. */
export class AwaitKindSearch {
  readonly #completions = new Set<number>();
  readonly #signals = new Set<number | string>();
  #bits = 0;
  #entryCount = 0;

  constructor(future: Future) {
    this.#collect(future);
    this.#signals.delete(CANCEL_SIGNAL);
  }

  get isOver(): boolean {
    return this.#completions.size === 0 || this.#entryCount >= ENTRIES_MAX;
  }

  get isFar(): boolean {
    return this.#entryCount > ENTRIES_NEAR;
  }

  get bits(): number {
    let bits = this.#bits | (this.#completions.size > 0 ? AWAIT_KIND_BITS.step : 0);
    for (const signal of this.#signals) {
      bits |= typeof signal === "string" ? AWAIT_KIND_BITS.namedSignal : AWAIT_KIND_BITS.awakeable;
    }
    return bits;
  }

  /** Examines one entry. Entries must be added from newest to oldest. */
  add({ type, body }: JournalEntry): void {
    this.#entryCount++;
    if (isNotificationType(type)) {
      const { id } = peekNotification(body);
      if (id.kind === "completion") this.#completions.delete(id.completionId);
      else this.#signals.delete(id.signal);
      return;
    }
    for (const id of completionIdsOfCommand(type, body)) {
      if (this.#completions.delete(id)) {
        this.#bits |=
          AWAIT_KIND_BITS.step | AWAIT_KIND_BITS[traitsOfCommand(type)?.awaits ?? "step"];
      }
    }
  }

  #collect({ completions, signals, namedSignals, nested }: Future): void {
    for (const completion of completions) this.#completions.add(completion);
    for (const signal of signals) this.#signals.add(signal);
    for (const signal of namedSignals) this.#signals.add(signal);
    for (const future of nested) this.#collect(future);
  }
}

/**
 * Caches the `AWAIT_KIND_BITS` flags that long journal searches found. The key is the awaited
 * future, an object that stays the same while its results arrive.
 */
const found = new WeakMap<Future, number>();

/**
 * Returns the `AWAIT_KIND_BITS` bits for a future.
 *
 * @param entries the whole journal, or empty if it is not in memory
 */
export function findAwaitKindBits(future: Future, entries: readonly JournalEntry[]): number {
  const known = found.get(future);
  if (known !== undefined) return known;
  const search = new AwaitKindSearch(future);
  for (let index = entries.length - 1; index >= 0 && !search.isOver; index--) {
    search.add(entries[index] as JournalEntry);
  }
  if (search.isFar) found.set(future, search.bits);
  return search.bits;
}

/** Returns whether `findAwaitKindBits` needs no entries for this future. */
export function areAwaitKindsKnown(future: Future): boolean {
  return found.has(future) || new AwaitKindSearch(future).isOver;
}

/** Caches the bits that a search of the stored journal has found. */
export function rememberAwaitKindBits(future: Future, bits: number): void {
  found.set(future, bits);
}
