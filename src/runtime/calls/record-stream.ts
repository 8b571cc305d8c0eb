/**
 * Submits the records of a source that numbers them by offset: many concurrently, but those with
 * the same key in order. Reports the offset up to which all records are done, from which the source
 * resumes after an interruption. The stream does not depend on the kind of source or the content of
 * a refusal.
 */

/** Bounds on the work in flight. When one is reached, the source has to wait. */
export interface RecordsInFlightLimits {
  readonly records: number;
  readonly bytes: number;
  /**
   * The most refusals that the source has not read yet. Some sources send all their records before
   * they read any response.
   */
  readonly refusals: number;
}

const LIMITS: RecordsInFlightLimits = { records: 1_024, bytes: 32 * 1024 * 1024, refusals: 50_000 };
/** Refusals per progress message, since most gRPC clients accept no message above 4 MiB. */
const REFUSALS_PER_REPORT_MAX = 1_000;

/** A record that is ready to be submitted. */
export interface SourceRecord {
  /** The record's position in its source. It increases from record to record. */
  readonly offset: number;
  /** Records of the same key keep their order; undefined if the order does not matter. */
  readonly orderKey: string | undefined;
  readonly byteCount: number;
  /** Resolves when the record is durable. Rejects if it is refused or the outcome is unknown. */
  readonly submit: () => Promise<unknown>;
}

/** The progress since the previous report. */
export interface RecordStreamProgress<Refusal> {
  /** All records up to this offset are durable or refused. */
  readonly committedOffset: number | undefined;
  readonly refused: readonly Refusal[];
  /** The records beyond the committed offset that are durable. Only `lastProgress` names them. */
  readonly durableOffsets?: readonly number[];
}

interface Entry<Refusal> {
  readonly offset: number;
  isDone: boolean;
  refusal?: Refusal;
}

/**
 * Submits the records of one uninterrupted session with a source, and tracks the offset up to which
 * all are done.
 */
export class RecordStream<Refusal> {
  readonly #limits: RecordsInFlightLimits;
  readonly #refusalOf: (offset: number, error: unknown) => Refusal | undefined;
  /** Records in flight, ordered by offset. */
  readonly #inFlight: Entry<Refusal>[] = [];
  readonly #lastOfKey = new Map<string, Promise<void>>();
  #bytes = 0;
  #submittingCount = 0;
  #committedOffset: number | undefined;
  /**
   * Refused records to report. Only those at or below the committed offset are reported, since the
   * source resends all later records.
   */
  #refused: Entry<Refusal>[] = [];
  #hasUpdates = false;
  #isEnded = false;
  /**
   * Set when the stream stops accepting records. `error` is the reason, and `isCut` becomes true
   * once a later record has been dropped.
   */
  #stop: { readonly error: unknown; isCut: boolean } | undefined;
  #failure: { readonly error: unknown } | undefined;
  #onChange: (() => void)[] = [];

  /**
   * @param refusalOf returns a refusal if the error rejects the record permanently, else undefined
   */
  constructor(
    limits: Partial<RecordsInFlightLimits> = {},
    refusalOf: (offset: number, error: unknown) => Refusal | undefined = () => undefined,
  ) {
    this.#limits = { ...LIMITS, ...limits };
    this.#refusalOf = refusalOf;
  }

  /** Adds a record. Resolves when there is capacity for the next, and rejects after a failure. */
  async add(record: SourceRecord): Promise<void> {
    const entry = this.#enter(record.offset);
    if (entry === undefined) return;
    const { orderKey } = record;
    const done = this.#handOver(entry, record);
    if (orderKey !== undefined) {
      this.#lastOfKey.set(orderKey, done);
      void done.then(() => {
        if (this.#lastOfKey.get(orderKey) === done) this.#lastOfKey.delete(orderKey);
      });
    }
    await this.#waitForCapacity();
  }

  /** Adds a record that is already refused. Resolves and rejects like `add`. */
  async refuse(offset: number, refusal: Refusal): Promise<void> {
    const entry = this.#enter(offset);
    if (entry === undefined) return;
    entry.refusal = refusal;
    this.#finish(entry);
    await this.#waitForCapacity();
  }

  /** Resolves when all records so far are done, or the stream has failed. */
  async drain(): Promise<void> {
    while (this.#inFlight.length > 0 && this.#failure === undefined) await this.#changed();
  }

  /** Signals that the source has no more records. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  /** Accepts no more records. Once those in flight are done, `progress` throws the error. */
  stop(error: unknown): void {
    this.#stop ??= { error, isCut: false };
    this.#wake();
  }

  /**
   * Stops submitting. The source must resend every record that is not known to be durable, and no
   * later record with the same key may overtake it.
   */
  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake();
  }

  /**
   * Yields progress as it occurs. Ends when all records are done, or throws the error that stopped
   * the stream.
   */
  async *progress(): AsyncGenerator<RecordStreamProgress<Refusal>> {
    try {
      while (!this.#isOver()) {
        if (this.#hasUpdates) yield* this.#takeUpdates();
        else await this.#changed();
      }
    } finally {
      this.fail(new Error("The source has left"));
    }
  }

  /** After a failure, waits for the submissions that had begun, and yields what they have done. */
  async *lastProgress(): AsyncGenerator<RecordStreamProgress<Refusal>> {
    while (this.#submittingCount > 0) await this.#changed();
    yield* this.#takeUpdates();
    const durable = this.#inFlight.filter(({ isDone, refusal }) => isDone && refusal === undefined);
    const durableOffsets = durable.map(({ offset }) => offset);
    yield { committedOffset: this.#committedOffset, refused: [], durableOffsets };
  }

  /**
   * Returns true if the source has ended, and all its records are done and reported.
   * @throws the error that stopped the stream
   */
  #isOver(): boolean {
    if (this.#hasUpdates) return false;
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#inFlight.length > 0) return false;
    if (this.#isEnded && this.#stop?.isCut !== true) return true;
    if (this.#stop !== undefined) throw this.#stop.error;
    return false;
  }

  *#takeUpdates(): Generator<RecordStreamProgress<Refusal>> {
    const refused = this.#refused;
    const committedOffset = this.#committedOffset;
    this.#refused = [];
    this.#hasUpdates = false;
    this.#wake();
    const refusalsOf = (entries: readonly Entry<Refusal>[]) =>
      entries.map(({ refusal }) => refusal as Refusal);
    while (refused.length > REFUSALS_PER_REPORT_MAX) {
      const some = refused.splice(0, REFUSALS_PER_REPORT_MAX);
      yield { committedOffset: some.at(-1)?.offset, refused: refusalsOf(some) };
    }
    yield { committedOffset, refused: refusalsOf(refused) };
  }

  /**
   * Registers a record as in flight, or returns undefined if the stream was stopped.
   * @throws the error with which the stream has failed
   */
  #enter(offset: number): Entry<Refusal> | undefined {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#stop !== undefined) {
      this.#stop.isCut = true;
      return undefined;
    }
    const entry: Entry<Refusal> = { offset, isDone: false };
    this.#inFlight.push(entry);
    return entry;
  }

  /** Submits a record after the earlier records with the same key. */
  async #handOver(
    entry: Entry<Refusal>,
    { orderKey, byteCount, submit }: SourceRecord,
  ): Promise<void> {
    this.#bytes += byteCount;
    const before = orderKey === undefined ? undefined : this.#lastOfKey.get(orderKey);
    if (before !== undefined) await before;
    if (this.#failure !== undefined) return;
    this.#submittingCount += 1;
    try {
      await submit();
    } catch (error) {
      const refusal = this.#refusalOf(entry.offset, error);
      if (refusal === undefined) {
        this.fail(error);
        return;
      }
      entry.refusal = refusal;
    } finally {
      this.#submittingCount -= 1;
    }
    this.#bytes -= byteCount;
    this.#finish(entry);
  }

  #finish(entry: Entry<Refusal>): void {
    entry.isDone = true;
    while (this.#inFlight[0]?.isDone === true) {
      const done = this.#inFlight.shift() as Entry<Refusal>;
      if (done.refusal !== undefined) this.#refused.push(done);
      this.#committedOffset = done.offset;
      this.#hasUpdates = true;
    }
    this.#wake();
  }

  async #waitForCapacity(): Promise<void> {
    while (this.#isFull && this.#failure === undefined) await this.#changed();
  }

  get #isFull(): boolean {
    const { records, bytes, refusals } = this.#limits;
    const isBusy = this.#inFlight.length >= records || this.#bytes >= bytes;
    return isBusy || this.#refused.length >= refusals;
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange.push(resolve);
    });
  }

  #wake(): void {
    for (const resolve of this.#onChange.splice(0)) resolve();
  }
}
