import type { InvocationId } from "#core/model/index";

/** What has changed since the last look. */
export interface Changes {
  /** Each once, in no particular order. */
  readonly ids: readonly InvocationId[];
  /** There is more than is listed here: read again whatever is of interest. */
  readonly isPartial: boolean;
}

/** Hears of changes from the moment on in which it is opened. */
export interface ChangeReader {
  /**
   * What has changed since the last call, at once or as soon as something does; undefined when the
   * reader is closed. One call at a time.
   */
  next(): Promise<Changes | undefined>;
  /** The next call has something to tell at once. */
  readonly hasNews: boolean;
  /** Has to be called when the last reader has stopped. */
  close(): void;
}

/** Where others hear which invocations change. */
export interface InvocationChanges {
  /** Reads the changes of one invocation, or of all in partitions with a replica on this node. */
  subscribe(invocationId?: InvocationId): ChangeReader;
}

/** Ids that wait for a reader; beyond, it has to read everything again. */
const IDS_MAX = 10_000;

/** Passes on which invocations change; costs a comparison per batch of records without readers. */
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

  subscribe(invocationId?: InvocationId): ChangeReader {
    const readers = invocationId === undefined ? this.#readersOfAll : this.#readersOf(invocationId);
    const reader = new Reader(() => {
      readers.delete(reader);
      if (invocationId === undefined || readers.size > 0) return;
      if (this.#readersOfOne.get(invocationId) === readers) this.#readersOfOne.delete(invocationId);
    });
    readers.add(reader);
    return reader;
  }

  /** Reads the changes in partitions that are led here, and when these are others. */
  subscribeToLed(): ChangeReader {
    const reader = new Reader(() => this.#readersOfLed.delete(reader));
    this.#readersOfLed.add(reader);
    return reader;
  }

  #readersOf(invocationId: InvocationId): Set<Reader> {
    const readers = this.#readersOfOne.get(invocationId) ?? new Set();
    this.#readersOfOne.set(invocationId, readers);
    return readers;
  }

  /** Tells readers that these have changed, in a partition that is led here or elsewhere. */
  tell(ids: Iterable<InvocationId>, isLed: boolean): void {
    for (const id of ids) {
      for (const reader of this.#readersOfAll) reader.add(id);
      if (isLed) for (const reader of this.#readersOfLed) reader.add(id);
      for (const reader of this.#readersOfOne.get(id) ?? NO_READERS) reader.add(id);
    }
  }

  /** Tells readers that any invocation may have changed: whole tables came from elsewhere. */
  tellUnknown(): void {
    for (const reader of this.#readersOfAll) reader.addUnknown();
    for (const reader of this.#readersOfLed) reader.addUnknown();
    for (const [id, readers] of this.#readersOfOne) for (const reader of readers) reader.add(id);
  }
}

const NO_READERS: readonly Reader[] = [];

class Reader implements ChangeReader {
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

  get hasNews(): boolean {
    return this.#ids.size > 0 || this.#isPartial;
  }

  async next(): Promise<Changes | undefined> {
    while (!this.hasNews && !this.#isClosed) {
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
