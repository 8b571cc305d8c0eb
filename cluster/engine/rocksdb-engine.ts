import { setTimeout as sleep } from "node:timers/promises";

import { assert } from "#base/assert";
import { type EngineStatistics, parseStatistics } from "./engine-statistics.ts";
import {
  type KeyRange,
  type KeyValueEngine,
  type KeyValueReader,
  type KeyValueRow,
  type KeyValueSnapshot,
  type OpenedReader,
  SCAN_LIMIT_MAX,
  type ScanOptions,
} from "./key-value-engine.ts";
import { loadNativeBinding } from "./native-binding.ts";
import { DELETE, PUT, type WriteBatch } from "./write-batch.ts";

/** Memory and table settings; everything else is RocksDB's default of the binding. */
export interface RocksDbOptions {
  /** Bytes of one memtable; two may exist. Default 32 MiB. */
  readonly writeBufferBytes?: number;
  /** Threads for flush and compaction. Default 2. */
  readonly backgroundJobsMax?: number;
  /** Large values get files of their own: less compaction, but slow snapshots. Default true. */
  readonly separatesLargeValues?: boolean;
  /** Called once, when a write failed for another reason: no later write is taken. */
  onFailure?(error: Error): void;
  /** Called when writes begin to wait for space on the disk, and when they go on. */
  onFull?(isFull: boolean): void;
}

const EMPTY = new Uint8Array(0);
const WRITE_BUFFER_BYTES = 32 * 1024 * 1024;
const BACKGROUND_JOBS_MAX = 2;
/** Larger values are written to files of their own, which compaction leaves alone. */
const LARGE_VALUE_BYTES = 32 * 1024;
/** Such a file goes when nothing in it is live any more, so it is not large. */
const LARGE_VALUES_FILE_BYTES = 64 * 1024 * 1024;
const ITERATE_PAGE_ROWS = 256;
const READ_AHEAD_ROWS_MAX = 1024;
/** Bytes that a walk through a snapshot holds at most, but for one row that is larger. */
const PIECE_BYTES_MAX = 32 * 1024 * 1024;
const PIECE_ROWS_MAX = 4_096;
/** Rows that are read at once where some may be large. */
const FEW_ROWS_MAX = 8;
/** Such a walk passes its rows on after so many reads, or bytes: each new start costs a seek. */
const FEW_READS_MAX = 128;
const FEW_BYTES_MAX = 4 * 1024 * 1024;
/** Rows that a page with `bytesMax` reads at once, if large values have so many bytes in all. */
const CAREFUL_ROWS = 16;
const CAREFUL_BYTES_MIN = 64 * 1024 * 1024;
const BLOB_BYTES = "rocksdb.live-blob-file-size";
/** Counters and durations, but none inside of locks: costs less than can be measured. */
const STATISTICS_EXCEPT_DETAILED_TIMERS = 3;
const STATISTICS_PROPERTY = "rocksdb.options-statistics";

/** The part of the untyped binding that is used here. */
interface NativeIterator extends AsyncIterable<KeyValueRow> {
  on(event: "data", listener: (row: KeyValueRow) => void): this;
  on(event: "close", listener: () => void): this;
  on(event: "error", listener: (error: Error) => void): this;
  destroy(): void;
}

interface NativeWriteBatch {
  tryPut(key: Uint8Array, value: Uint8Array): void;
  tryDelete(key: Uint8Array): void;
  tryDeleteRange(start: Uint8Array, end: Uint8Array): void;
  flush(): Promise<void>;
}

interface NativeReadBatch {
  get(key: Uint8Array): Promise<Uint8Array | null>;
  tryFlush(): void;
}

interface NativeRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly limit: number;
  readonly reverse: boolean;
  readonly values: boolean;
  readonly capacity: number;
}

interface NativeSession {
  ready(): Promise<void>;
  snapshot(): NativeSession;
  iterator(range: NativeRange): NativeIterator;
  read(options: { readonly capacity: number; readonly autoDestroy: true }): NativeReadBatch;
  write(options: { readonly capacity: number; readonly autoDestroy: true }): NativeWriteBatch;
  flush(): Promise<void>;
  compact(): Promise<void>;
  getProperty(name: string): Promise<string | undefined>;
  /** Bytes of the rows of a range in files, without those in memory. */
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  close(): Promise<void>;
}

interface NativeOptions {
  readonly writeBufferSize: number;
  readonly maxBackgroundJobs: number;
  readonly enableStatistics: boolean;
  readonly statsLevel: number;
  readonly enableBlobFiles: boolean;
  readonly minBlobSize: number;
  readonly blobFileSize: number;
}

type NativeClass = new (
  path: string,
  options: NativeOptions | { readonly readOnly: true },
) => NativeSession;

/**
 * Opens or creates a RocksDB store in `directory`.
 *
 * The binding is untyped and cannot sync its write-ahead log: durability comes from `flush`, which
 * writes and syncs table files, and from the log of the cluster in between.
 */
export async function openRocksDbEngine(
  directory: string,
  options: RocksDbOptions = {},
): Promise<KeyValueEngine> {
  const RocksDb = loadRocksDb();
  const database = new RocksDb(directory, {
    writeBufferSize: options.writeBufferBytes ?? WRITE_BUFFER_BYTES,
    maxBackgroundJobs: options.backgroundJobsMax ?? BACKGROUND_JOBS_MAX,
    enableStatistics: true,
    statsLevel: STATISTICS_EXCEPT_DETAILED_TIMERS,
    enableBlobFiles: options.separatesLargeValues ?? true,
    minBlobSize: LARGE_VALUE_BYTES,
    blobFileSize: LARGE_VALUES_FILE_BYTES,
  });
  await database.ready();
  return new RocksDbEngine(database, directory, options);
}

function loadRocksDb(): NativeClass {
  return loadNativeBinding() as NativeClass;
}

/**
 * Opens a store a second time, also in another thread, while its owner goes on writing. Sees what
 * was written before, whether it is in a table file or not. Keeps every file open, so that the
 * owner may delete them.
 */
export async function openRocksDbReader(directory: string): Promise<OpenedReader> {
  const session = new (loadRocksDb())(directory, { readOnly: true });
  await session.ready();
  return new RocksDbReader(session);
}

/** Keys for which a batch has room at once; it grows beyond. */
const READ_BATCH_CAPACITY = 32;
/** RocksDB looks for space every five seconds, and takes writes again when it has found some. */
const SPACE_RETRY_MS = 500;
const NO_SPACE = /No space left on device|Disk quota exceeded/;
/** Failures in a row without a reason, as between a lack of space and its end. */
const UNEXPLAINED_MAX = 3;

class SessionReader implements KeyValueReader {
  protected readonly session: NativeSession;
  #gathering: NativeReadBatch | undefined;

  constructor(session: NativeSession) {
    this.session = session;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.#sharedBatch().get(key)) ?? undefined;
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    if (keys.length === 0) return [];
    const batch = this.#sharedBatch();
    const found: Promise<Uint8Array | null>[] = [];
    for (const key of keys) found.push(batch.get(key));
    const values = await Promise.all(found);
    return values.map((value) => value ?? undefined);
  }

  /** The batch of reads that starts when this turn's code has run: each call costs a thread hop. */
  #sharedBatch(): NativeReadBatch {
    if (this.#gathering !== undefined) return this.#gathering;
    const batch = this.session.read({ capacity: READ_BATCH_CAPACITY, autoDestroy: true });
    this.#gathering = batch;
    queueMicrotask(() => {
      this.#gathering = undefined;
      batch.tryFlush();
    });
    return batch;
  }

  scan(range: KeyRange, options: ScanOptions = {}): Promise<KeyValueRow[]> {
    const limit = Math.min(options.limit ?? SCAN_LIMIT_MAX, SCAN_LIMIT_MAX);
    if (limit <= 0 || isEmptyRange(range)) return Promise.resolve([]);
    // One row of capacity above the limit makes the binding see the end without another read.
    const capacity = Math.min(limit + 1, READ_AHEAD_ROWS_MAX);
    const native = nativeRange(range, { ...options, limit }, capacity);
    const { bytesMax } = options;
    if (bytesMax === undefined || limit <= CAREFUL_ROWS) return this.collect(native);
    // The binding reads rows by number, whatever their size. Few at a time cost more, so that is
    // for stores with many large values.
    return this.#hasManyLargeValues().then((isCareful) =>
      isCareful
        ? this.collect({ ...native, capacity: CAREFUL_ROWS }, bytesMax)
        : this.collect(native),
    );
  }

  async #hasManyLargeValues(): Promise<boolean> {
    return Number(await this.session.getProperty(BLOB_BYTES)) > CAREFUL_BYTES_MIN;
  }

  /** Starts no further read once the values have `bytesMax`. */
  protected collect(range: NativeRange, bytesMax = Infinity): Promise<KeyValueRow[]> {
    return new Promise((resolve, reject) => {
      const rows: KeyValueRow[] = [];
      let bytes = 0;
      const iterator = this.session.iterator(range);
      iterator.on("data", (row) => {
        rows.push(row.value === null ? { key: row.key, value: EMPTY } : row);
        bytes += row.value?.length ?? 0;
        if (bytes >= bytesMax && rows.length % range.capacity === 0) iterator.destroy();
      });
      iterator.on("error", reject);
      iterator.on("close", () => resolve(rows));
    });
  }

  async *iterate(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    const limit = options.limit ?? Number.POSITIVE_INFINITY;
    if (limit <= 0 || isEmptyRange(range)) return;
    const isCareful = options.bytesMax !== undefined && (await this.#hasManyLargeValues());
    const capacity = isCareful ? CAREFUL_ROWS : ITERATE_PAGE_ROWS;
    const native = nativeRange(range, { ...options, limit }, capacity);
    for await (const row of this.session.iterator(native)) {
      yield row.value === null ? { key: row.key, value: EMPTY } : row;
    }
  }
}

class RocksDbReader extends SessionReader implements OpenedReader {
  close(): Promise<void> {
    return this.session.close();
  }
}

class RocksDbSnapshot extends SessionReader implements KeyValueSnapshot {
  #isReleased = false;

  /**
   * The binding reads rows by number, whatever their size: hundreds of large ones would be in
   * memory together. So a large range is walked in pieces, and with few rows at a time where values
   * have files of their own, since nothing tells then how large a piece is.
   */
  override async *iterate(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    const isPlain = Object.values(options).every((option) => option === undefined);
    const hasLargeValues = Number(await this.session.getProperty(BLOB_BYTES)) > PIECE_BYTES_MAX;
    if (isPlain && hasLargeValues && !isEmptyRange(range)) {
      yield* this.#iterateFew(range);
      return;
    }
    if (!isPlain || isEmptyRange(range) || (await this.#isSmall(range))) {
      yield* super.iterate(range, options);
      return;
    }
    const limit = PIECE_ROWS_MAX + 1;
    for (let start: Uint8Array | undefined = range.start; start !== undefined; ) {
      const rows = await this.scan({ start, end: range.end }, { limit, keysOnly: true });
      const keys = rows.map(({ key }) => key);
      start = keys[PIECE_ROWS_MAX];
      yield* this.#iteratePieces(start === undefined ? [...keys, range.end] : keys);
    }
  }

  /** Reads one row at a time after large ones, and eight after small ones. */
  async *#iterateFew({ start, end }: KeyRange): AsyncGenerator<KeyValueRow> {
    let next = start;
    for (let capacity = 1; ; ) {
      const limit = capacity * FEW_READS_MAX;
      const range = nativeRange({ start: next, end }, { limit }, capacity);
      const rows = await this.collect(range, FEW_BYTES_MAX);
      yield* rows;
      const last = rows.at(-1);
      if (last === undefined) return;
      // The key that follows.
      next = new Uint8Array(last.key.length + 1);
      next.set(last.key);
      capacity = rows.length <= FEW_ROWS_MAX ? 1 : FEW_ROWS_MAX;
    }
  }

  /** Rows from the first to the last of these keys, which is left out; there is none in between. */
  async *#iteratePieces(bounds: readonly Uint8Array[]): AsyncGenerator<KeyValueRow> {
    const limit = bounds.length - 1;
    const [start, end] = [bounds[0], bounds[limit]] as [Uint8Array, Uint8Array];
    if (limit > 1 && !(await this.#isSmall({ start, end }))) {
      const middle = limit >> 1;
      yield* this.#iteratePieces(bounds.slice(0, middle + 1));
      yield* this.#iteratePieces(bounds.slice(middle));
    } else if (limit > 0) yield* await this.scan({ start, end }, { limit });
  }

  async #isSmall({ start, end }: KeyRange): Promise<boolean> {
    return end.length > 0 && (await this.session.approximateSize(start, end)) <= PIECE_BYTES_MAX;
  }

  async release(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    await this.session.close();
  }
}

/** A batch that waits to be written, and whom to tell. */
interface QueuedWrite {
  readonly batch: WriteBatch;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Batches are written one native batch at a time, since two in the thread pool could change places.
 * What arrives during a write, or in the same turn, shares the next one.
 */
class RocksDbEngine extends SessionReader implements KeyValueEngine {
  #queue: QueuedWrite[] = [];
  #running: Promise<void> | undefined;
  #failure: unknown;
  #isFull = false;
  readonly #closing = new AbortController();
  readonly #options: RocksDbOptions;
  readonly directory: string;

  constructor(session: NativeSession, directory: string, options: RocksDbOptions) {
    super(session);
    this.directory = directory;
    this.#options = options;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  snapshot(): KeyValueSnapshot {
    return new RocksDbSnapshot(this.session.snapshot());
  }

  write(batch: WriteBatch): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ batch, resolve, reject });
      this.#running ??= Promise.resolve().then(() => this.#writeQueue());
    });
  }

  async flush(): Promise<void> {
    await this.#running;
    this.#refuseAfterFailure();
    await this.session.flush();
  }

  compact(): Promise<void> {
    return this.session.compact();
  }

  async statistics(names: readonly string[]): Promise<EngineStatistics> {
    const properties = new Map<string, number>();
    for (const name of names) {
      const value = await this.session.getProperty(name);
      if (value !== undefined) properties.set(name, Number(value));
    }
    const text = (await this.session.getProperty(STATISTICS_PROPERTY)) ?? "";
    return { ...parseStatistics(text), properties };
  }

  /** What waits for space is given up: its writer has it in a log. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
    await this.session.close();
  }

  async #writeQueue(): Promise<void> {
    while (this.#queue.length > 0) {
      const writes = this.#queue;
      this.#queue = [];
      try {
        this.#refuseAfterFailure();
        await this.#writeTogether(writes);
        for (const write of writes) write.resolve();
      } catch (error) {
        // A later batch must not become visible without this one.
        const isFirst = this.#failure === undefined;
        this.#failure ??= error;
        for (const write of writes) write.reject(error);
        const isGivenUp = this.#isFull && this.#closing.signal.aborted;
        if (isFirst && !isGivenUp) this.#options.onFailure?.(storeFailure(error));
      }
    }
    this.#running = undefined;
  }

  /** A batch that failed was not applied at all, so that it can be written again. */
  async #writeTogether(writes: readonly QueuedWrite[]): Promise<void> {
    let count = 0;
    for (const { batch } of writes) count += batch.count;
    if (count === 0) return;
    for (let unexplained = 0; ; ) {
      const native = this.session.write({ capacity: count, autoDestroy: true });
      for (const { batch } of writes) addOperations(native, batch);
      try {
        await native.flush();
        this.#setFull(false);
        return;
      } catch (error) {
        const reason = await this.#failureReason();
        const hasNoSpace = reason !== undefined && NO_SPACE.test(reason.message);
        if (hasNoSpace) this.#setFull(true);
        unexplained = reason === undefined ? unexplained + 1 : 0;
        const isFinal = (reason !== undefined && !hasNoSpace) || unexplained > UNEXPLAINED_MAX;
        if (isFinal || this.#closing.signal.aborted) throw reason ?? error;
        await sleep(SPACE_RETRY_MS, undefined, this.#closing).catch(() => undefined);
      }
    }
  }

  /** A failed batch does not say why; the next flush does, unless all is well again. */
  async #failureReason(): Promise<Error | undefined> {
    try {
      await this.session.flush();
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }

  #setFull(isFull: boolean): void {
    if (this.#isFull === isFull) return;
    this.#isFull = isFull;
    this.#options.onFull?.(isFull);
  }

  #refuseAfterFailure(): void {
    if (this.#failure !== undefined) {
      throw new Error("The store failed before and takes no more writes", { cause: this.#failure });
    }
  }
}

function storeFailure(cause: unknown): Error {
  const message =
    "The store could not be written. Check space and health of the disk below the data " +
    "directory, then start again: nothing that was acknowledged is lost, the log has it";
  return new Error(message, { cause });
}

function addOperations(native: NativeWriteBatch, { kinds, first, second }: WriteBatch): void {
  for (let i = 0; i < kinds.length; i++) {
    const kind = kinds[i];
    if (kind === PUT) native.tryPut(first[i] as Uint8Array, second[i] as Uint8Array);
    else if (kind === DELETE) native.tryDelete(first[i] as Uint8Array);
    else native.tryDeleteRange(first[i] as Uint8Array, second[i] as Uint8Array);
  }
}

function nativeRange(
  range: KeyRange,
  options: ScanOptions & { readonly limit: number },
  capacity: number,
): NativeRange {
  assert(options.limit > 0, "a native scan asks for at least one row");
  return {
    gte: range.start,
    lt: range.end,
    limit: options.limit,
    reverse: options.reverse === true,
    values: options.keysOnly !== true,
    capacity,
  };
}

function isEmptyRange({ start, end }: KeyRange): boolean {
  return end.length > 0 && Buffer.compare(start, end) >= 0;
}
