/**
 * Hands over the records of a source that numbers them: many at a time, those of one key one after
 * the other. Tells up to which offset all are done, which is where the source goes on after a cut.
 *
 * It knows nothing of where records come from, nor of what a refusal says.
 */

/** What may be under way before the source has to wait. */
export interface RecordLimits {
  readonly records: number;
  readonly bytes: number;
  /** Refusals that the source has not read; some send all before they read. */
  readonly refusals: number;
}

const LIMITS: RecordLimits = { records: 1_024, bytes: 32 * 1024 * 1024, refusals: 50_000 };
/** Refusals that are told at once: most clients of gRPC take no message above 4 MiB. */
const TOLD_MAX = 1_000;

/** A record that can be handed over. */
export interface SourceRecord {
  /** Rises from record to record. */
  readonly offset: number;
  /** Records of the same key keep their order; undefined if the order does not matter. */
  readonly orderKey: string | undefined;
  readonly byteCount: number;
  /** Resolves when the record is durable; rejects if that is not known, or if it is refused. */
  readonly submit: () => Promise<unknown>;
}

/** What has happened since the last look. */
export interface RecordProgress<Refusal> {
  /** All records up to here are durable, or refused. */
  readonly committedOffset: number | undefined;
  readonly refused: readonly Refusal[];
}

interface Entry<Refusal> {
  readonly offset: number;
  isDone: boolean;
  refusal?: Refusal;
}

/** Records between two cuts. */
export class RecordStream<Refusal> {
  readonly #limits: RecordLimits;
  readonly #refusalOf: (offset: number, error: unknown) => Refusal | undefined;
  /** In order of their offsets. */
  readonly #underWay: Entry<Refusal>[] = [];
  readonly #lastOfKey = new Map<string, Promise<void>>();
  #bytes = 0;
  #committedOffset: number | undefined;
  /** A sender repeats every uncommitted record, so it hears only of committed refusals. */
  #refused: Entry<Refusal>[] = [];
  #hasNews = false;
  #isEnded = false;
  /** Why no more records are taken, although some come. */
  #stop: { readonly error: unknown; isCut: boolean } | undefined;
  #failure: { readonly error: unknown } | undefined;
  #onChange: (() => void)[] = [];

  /** @param refusalOf tells errors by which a record is refused for good from all others */
  constructor(
    limits: Partial<RecordLimits> = {},
    refusalOf: (offset: number, error: unknown) => Refusal | undefined = () => undefined,
  ) {
    this.#limits = { ...LIMITS, ...limits };
    this.#refusalOf = refusalOf;
  }

  /** Takes a record; resolves when there is room for the next one, and rejects after a failure. */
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
    await this.#room();
  }

  /** Takes a record that will have no effect; resolves and rejects as `add`. */
  async refuse(offset: number, refusal: Refusal): Promise<void> {
    const entry = this.#enter(offset);
    if (entry === undefined) return;
    entry.refusal = refusal;
    this.#finish(entry);
    await this.#room();
  }

  /** Resolves when all records so far are done, or the stream has failed. */
  async drain(): Promise<void> {
    while (this.#underWay.length > 0 && this.#failure === undefined) await this.#changed();
  }

  /** No more records come. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  /** Takes no more records; once the others are done, the progress ends with the error. */
  stop(error: unknown): void {
    this.#stop ??= { error, isCut: false };
    this.#wake();
  }

  /**
   * Hands over nothing more: what is not known to be durable has to come again, and nothing of its
   * key may overtake it.
   */
  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake();
  }

  /** What happens, as it happens; ends when all records are done, throws what stops the stream. */
  async *progress(): AsyncGenerator<RecordProgress<Refusal>> {
    try {
      while (!this.#isOver()) {
        if (this.#hasNews) yield* this.#news();
        else await this.#changed();
      }
    } finally {
      this.fail(new Error("The source has left"));
    }
  }

  /** @throws what has stopped the stream */
  #isOver(): boolean {
    if (this.#hasNews) return false;
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#underWay.length > 0) return false;
    if (this.#isEnded && this.#stop?.isCut !== true) return true;
    if (this.#stop !== undefined) throw this.#stop.error;
    return false;
  }

  *#news(): Generator<RecordProgress<Refusal>> {
    const refused = this.#refused;
    const committedOffset = this.#committedOffset;
    this.#refused = [];
    this.#hasNews = false;
    this.#wake();
    const refusalsOf = (entries: readonly Entry<Refusal>[]) =>
      entries.map(({ refusal }) => refusal as Refusal);
    while (refused.length > TOLD_MAX) {
      const some = refused.splice(0, TOLD_MAX);
      yield { committedOffset: some.at(-1)?.offset, refused: refusalsOf(some) };
    }
    yield { committedOffset, refused: refusalsOf(refused) };
  }

  /** Undefined if no more records are taken. @throws what has failed */
  #enter(offset: number): Entry<Refusal> | undefined {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#stop !== undefined) {
      this.#stop.isCut = true;
      return undefined;
    }
    const entry: Entry<Refusal> = { offset, isDone: false };
    this.#underWay.push(entry);
    return entry;
  }

  /** Submits a record behind the earlier ones of its key. */
  async #handOver(
    entry: Entry<Refusal>,
    { orderKey, byteCount, submit }: SourceRecord,
  ): Promise<void> {
    this.#bytes += byteCount;
    const before = orderKey === undefined ? undefined : this.#lastOfKey.get(orderKey);
    if (before !== undefined) await before;
    if (this.#failure !== undefined) return;
    try {
      await submit();
    } catch (error) {
      const refusal = this.#refusalOf(entry.offset, error);
      if (refusal === undefined) {
        this.fail(error);
        return;
      }
      entry.refusal = refusal;
    }
    this.#bytes -= byteCount;
    this.#finish(entry);
  }

  #finish(entry: Entry<Refusal>): void {
    entry.isDone = true;
    while (this.#underWay[0]?.isDone === true) {
      const done = this.#underWay.shift() as Entry<Refusal>;
      if (done.refusal !== undefined) this.#refused.push(done);
      this.#committedOffset = done.offset;
      this.#hasNews = true;
    }
    this.#wake();
  }

  async #room(): Promise<void> {
    while (this.#isFull && this.#failure === undefined) await this.#changed();
  }

  get #isFull(): boolean {
    const { records, bytes, refusals } = this.#limits;
    const isBusy = this.#underWay.length >= records || this.#bytes >= bytes;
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
