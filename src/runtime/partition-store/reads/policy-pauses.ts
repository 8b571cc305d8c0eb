import type { InvocationId } from "#core/model/index";
import type { StoredEvent } from "#core/state-machine/index";

const IDS_MAX = 1_000;

/** An operator's pause has a cause only if the failure would have stopped the invocation anyway. */
export function isPauseByPolicy({ event }: StoredEvent): boolean {
  return event.kind === "paused" && event.cause !== undefined;
}

/**
 * The invocations of a partition that a retry policy has paused, in bounded memory.
 *
 * A status does not say who has paused it, so this remembers the first ids, and only counts the
 * rest. While there is such a rest, the end of an operator's pause lowers it too. The size is then
 * too low until the store is next opened, but never too high.
 */
export class PolicyPauses {
  readonly #ids = new Set<InvocationId>();
  #rest = 0;

  get size(): number {
    return this.#ids.size + this.#rest;
  }

  add(id: InvocationId): void {
    if (this.#ids.size < IDS_MAX) this.#ids.add(id);
    else this.#rest++;
  }

  delete(id: InvocationId): void {
    if (!this.#ids.delete(id) && this.#rest > 0) this.#rest--;
  }
}

/** Applies the changes of records to the pauses that a store had when it was opened. */
export class PolicyPauseCounter {
  #pauses: PolicyPauses | undefined;
  /** Changes wait here for the end of their record, and for `begin`. */
  readonly #changes: (readonly ["add" | "delete", InvocationId])[] = [];
  #committedCount = 0;

  /** The count is undefined until `begin`. */
  get value(): number | undefined {
    return this.#pauses?.size;
  }

  begin(pauses: PolicyPauses): void {
    this.#pauses = pauses;
    this.#applyCommitted();
  }

  noteEvent(id: InvocationId, event: StoredEvent): void {
    if (isPauseByPolicy(event)) this.#changes.push(["add", id]);
  }

  notePauseEnded(id: InvocationId): void {
    this.#changes.push(["delete", id]);
  }

  commitRecord(): void {
    this.#committedCount = this.#changes.length;
    if (this.#committedCount > 0) this.#applyCommitted();
  }

  rollBackRecord(): void {
    this.#changes.length = this.#committedCount;
  }

  #applyCommitted(): void {
    if (this.#pauses === undefined) return;
    for (const [verb, id] of this.#changes.splice(0, this.#committedCount)) this.#pauses[verb](id);
    this.#committedCount = 0;
  }
}
