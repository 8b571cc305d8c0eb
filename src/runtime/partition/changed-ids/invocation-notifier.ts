import type { InvocationId } from "#core/model/index";

/** The invocations that have changed since a reader's last read. */
export interface ChangedInvocations {
  /** Changed invocations, without duplicates and in no particular order. */
  readonly ids: readonly InvocationId[];
  /** True if the list is incomplete. The reader must then reread everything that it needs. */
  readonly isPartial: boolean;
}

/** Receives the changes that happen after it was opened. */
export interface InvocationChangeReader {
  /**
   * Returns the changes since the last call, waiting until there is one. Returns undefined once the
   * reader is closed. Only one call may be pending at a time.
   */
  next(): Promise<ChangedInvocations | undefined>;
  /** True if `next` would return changes without waiting. */
  readonly hasChanges: boolean;
  /** Ends the subscription. Must be called when the reader is no longer used. */
  close(): void;
}

/** Lets other modules subscribe to the ids of changed invocations. */
export interface InvocationChanges {
  /**
   * Subscribes to the changes of one invocation or, without an id, of all invocations in the
   * partitions that have a replica on this node.
   */
  subscribe(invocationId?: InvocationId): InvocationChangeReader;
}

/** Most ids buffered for one reader. Beyond this, the reader has to reread everything. */
const IDS_MAX = 10_000;

/**
 * Passes the ids of changed invocations to subscribed readers. Without readers, it costs one
 * comparison per batch of records.
 */
export class InvocationNotifier implements InvocationChanges {
  readonly #readersOfAll = new Set<Reader>();
  readonly #readersOfLed = new Set<Reader>();
  readonly #readersOfOne = new Map<InvocationId, Set<Reader>>();

  /** True while there are readers. */
  get isWatched(): boolean {
    return (
      this.#readersOfAll.size > 0 || this.#readersOfOne.size > 0 || this.#readersOfLed.size > 0
    );
  }

  subscribe(invocationId?: InvocationId): InvocationChangeReader {
    const readers = invocationId === undefined ? this.#readersOfAll : this.#readersOf(invocationId);
    const reader = new Reader(() => {
      readers.delete(reader);
      if (invocationId === undefined || readers.size > 0) return;
      if (this.#readersOfOne.get(invocationId) === readers) this.#readersOfOne.delete(invocationId);
    });
    readers.add(reader);
    return reader;
  }

  /** Subscribes to changes in the partitions that this node leads, and to changes of leadership. */
  subscribeToLed(): InvocationChangeReader {
    const reader = new Reader(() => this.#readersOfLed.delete(reader));
    this.#readersOfLed.add(reader);
    return reader;
  }

  #readersOf(invocationId: InvocationId): Set<Reader> {
    const readers = this.#readersOfOne.get(invocationId) ?? new Set();
    this.#readersOfOne.set(invocationId, readers);
    return readers;
  }

  /**
   * Notifies readers that these invocations have changed. Readers from `subscribeToLed` are
   * notified only if `isLed` is true.
   */
  notify(ids: Iterable<InvocationId>, isLed: boolean): void {
    for (const id of ids) {
      for (const reader of this.#readersOfAll) reader.add(id);
      if (isLed) for (const reader of this.#readersOfLed) reader.add(id);
      for (const reader of this.#readersOfOne.get(id) ?? NO_READERS) reader.add(id);
    }
  }

  /**
   * Notifies readers that any invocation may have changed, for example after a leader change or
   * after a snapshot replaced the tables.
   */
  notifyAllChanged(): void {
    for (const reader of this.#readersOfAll) reader.addUnknown();
    for (const reader of this.#readersOfLed) reader.addUnknown();
    for (const [id, readers] of this.#readersOfOne) for (const reader of readers) reader.add(id);
  }
}

const NO_READERS: readonly Reader[] = [];

class Reader implements InvocationChangeReader {
  readonly #onClose: () => void;
  #ids = new Set<InvocationId>();
  #isPartial = false;
  #isClosed = false;
  #wake: (() => void) | undefined;

  constructor(onClose: () => void) {
    this.#onClose = onClose;
  }

  add(id: InvocationId): void {
    if (this.#ids.size >= IDS_MAX && !this.#ids.has(id)) this.addUnknown();
    else if (!this.#isPartial) this.#ids.add(id);
    this.#wake?.();
  }

  addUnknown(): void {
    this.#isPartial = true;
    this.#ids.clear();
    this.#wake?.();
  }

  get hasChanges(): boolean {
    return this.#ids.size > 0 || this.#isPartial;
  }

  async next(): Promise<ChangedInvocations | undefined> {
    while (!this.hasChanges && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
    if (this.#isClosed) return undefined;
    const changes = { ids: [...this.#ids], isPartial: this.#isPartial };
    this.#ids = new Set();
    this.#isPartial = false;
    return changes;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#ids.clear();
    this.#onClose();
    this.#wake?.();
  }
}
