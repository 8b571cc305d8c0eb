import { readdirSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

import { assert } from "#base/assert";
import { errorMessage } from "#base/error-message";
import { isDiskFull, StoreFailure } from "#base/store-failure";
import { BlobReclaimer, type CompactableSession } from "./blob-reclaimer.ts";
import { withCompression, withDecompression } from "./compressing-engine.ts";
import { type EngineStatistics, parseRocksDbStatistics } from "./engine-statistics.ts";
import { boundInfoLogs } from "./info-log.ts";
import {
  type KeyRange,
  type KeyValueEngine,
  type KeyValueReader,
  type KeyValueRow,
  type KeyValueSnapshot,
  type ReadOnlyStore,
  SCAN_LIMIT_MAX,
  type ScanOptions,
} from "./key-value-engine.ts";
import { loadRocksDbBinding } from "./native-binding.ts";
import { openDespiteDeletions, ReopeningStore } from "./reopening-store.ts";
import { BATCH_DELETE, BATCH_PUT, type WriteBatch } from "./write-batch.ts";

/** Memory and table settings. All other settings keep the defaults of the RocksDB binding. */
export interface RocksDbOptions {
  /** Bytes of one memtable; two may exist. Default 32 MiB. */
  readonly writeBufferBytes?: number;
  /** Threads for flush and compaction. Default 2. */
  readonly backgroundJobsMax?: number;
  /**
   * Whether large values go into separate blob files, which means less compaction but slow
   * snapshots. Default true.
   */
  readonly separatesLargeValues?: boolean;
  /** Returns whether large values may be stored compressed. By default, they may not. */
  readonly mayCompress?: () => boolean;
  /**
   * Called once if a write fails for a reason other than a full disk. The engine accepts no later
   * writes.
   */
  onFailure?(error: Error): void;
  /**
   * Called if a write or a flush fails for a reason other than a full disk, before `onFailure`. A
   * compaction that cannot read a file makes them fail. `watchReads` reports all other reads.
   */
  onDamage?(error: Error): void;
  /** Called when writes start waiting for disk space, and when they resume. */
  onFull?(isFull: boolean): void;
  /** Gets an error if the space of deleted values could not be freed, and otherwise undefined. */
  onReclaimOutcome?(error: unknown): void;
}

const EMPTY = new Uint8Array(0);
const WRITE_BUFFER_BYTES = 32 * 1024 * 1024;
const BACKGROUND_JOBS_MAX = 2;
/** A reader mostly passes over its rows once, so a cache of blocks is not worth its 32 MiB. */
const READER_OPTIONS = { readOnly: true, blockCache: false, tableCacheIndexAndFilterBlocks: false };
/**
 * Values of this size or more are written to separate blob files, which compaction does not copy.
 */
const LARGE_VALUE_BYTES = 16 * 1024;
/**
 * Size of a blob file. It is kept small, since a file is deleted only once none of its values is
 * live.
 */
const LARGE_VALUES_FILE_BYTES = 64 * 1024 * 1024;
const ITERATE_PAGE_ROWS = 256;
const READ_AHEAD_ROWS_MAX = 1024;
/**
 * The most bytes that an iteration of a snapshot holds in memory, unless a single row is larger.
 */
const PIECE_BYTES_MAX = 32 * 1024 * 1024;
/** Rows per native read in a snapshot that may contain large values. */
const FEW_ROWS_MAX = 8;
/**
 * An iteration over large values yields its buffered rows after this many native reads, or after
 * `FEW_BYTES_MAX` bytes. Continuing after that costs a seek.
 */
const FEW_READS_MAX = 128;
const FEW_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Rows per native read in a scan that has a byte limit. It applies only if the store's blob files
 * total more than `CAREFUL_BYTES_MIN`.
 */
const CAREFUL_ROWS = 16;
const CAREFUL_BYTES_MIN = 64 * 1024 * 1024;
const BLOB_BYTES = "rocksdb.live-blob-file-size";
/**
 * RocksDB's statistics level with counters and durations, but no timers inside locks. Its cost is
 * too small to measure.
 */
const STATISTICS_EXCEPT_DETAILED_TIMERS = 3;
const STATISTICS_PROPERTY = "rocksdb.options-statistics";

/** The methods of the untyped RocksDB binding's iterator that this file uses. */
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

interface NativeSession extends CompactableSession {
  ready(): Promise<void>;
  snapshot(): NativeSession;
  iterator(range: NativeRange): NativeIterator;
  read(options: { readonly capacity: number; readonly autoDestroy: true }): NativeReadBatch;
  write(options: { readonly capacity: number; readonly autoDestroy: true }): NativeWriteBatch;
  flush(): Promise<void>;
  compact(): Promise<void>;
  close(): Promise<void>;
}

interface NativeOptions {
  readonly writeBufferSize: number;
  readonly maxBackgroundJobs: number;
  readonly enableStatistics: boolean;
  readonly statsLevel: number;
  readonly enableBlobFiles: boolean;
  readonly enableBlobGarbageCollection: boolean;
  readonly minBlobSize: number;
  readonly blobFileSize: number;
}

type NativeClass = new (
  path: string,
  options: NativeOptions | typeof READER_OPTIONS,
) => NativeSession;

/**
 * Opens or creates a RocksDB store in `directory`.
 *
 * The binding is untyped and cannot sync its write-ahead log. Durability comes from `flush`, which
 * writes and syncs table files, and between flushes from the cluster's log.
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
    enableBlobGarbageCollection: false,
    minBlobSize: LARGE_VALUE_BYTES,
    blobFileSize: LARGE_VALUES_FILE_BYTES,
  });
  await database.ready();
  const engine = new RocksDbEngine(database, directory, options);
  return withCompression(engine, options.mayCompress ?? (() => false), nextTurn);
}

function loadRocksDb(): NativeClass {
  return loadRocksDbBinding() as NativeClass;
}

/**
 * Opens a store read-only, possibly in another thread, while its owner continues writing. The
 * reader sees everything written before, whether or not it has reached a table file. It may see
 * later writes too.
 */
export async function openRocksDbReader(directory: string): Promise<ReadOnlyStore> {
  const openOnce = async () => {
    const session = new (loadRocksDb())(directory, READER_OPTIONS);
    await session.ready();
    return withDecompression(new RocksDbReader(session), nextTurn);
  };
  const open = () => openDespiteDeletions(openOnce, () => readdirSync(directory));
  return new ReopeningStore(await open(), open);
}

/** Initial capacity of a read batch, in keys. It grows as needed. */
const READ_BATCH_CAPACITY = 32;
/**
 * Retry interval of writes while the disk is full. RocksDB checks for space every five seconds, and
 * accepts writes again once it finds some.
 */
const SPACE_RETRY_MS = 500;
/**
 * The most consecutive retries of a write that fails for an unknown reason. Such failures can occur
 * just as a full disk gets space again.
 */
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
    return (await Promise.all(found)).map((value) => value ?? undefined);
  }

  /**
   * Returns the read batch that all reads share until the next microtask, since each native call
   * costs a thread hop.
   */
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
    // Request one row more than the limit, so that the RocksDB binding detects the end of the scan
    // without another read.
    const capacity = Math.min(limit + 1, READ_AHEAD_ROWS_MAX);
    const native = nativeRange(range, { ...options, limit }, capacity);
    const { bytesMax } = options;
    if (bytesMax === undefined || limit <= CAREFUL_ROWS) return this.collect(native);
    // The RocksDB binding reads a fixed number of rows at a time, however large they are. Reading
    // fewer is slower, so do that only if the store has many large values.
    return this.#hasManyLargeValues().then((isCareful) =>
      isCareful
        ? this.collect({ ...native, capacity: CAREFUL_ROWS }, bytesMax)
        : this.collect(native),
    );
  }

  async #hasManyLargeValues(): Promise<boolean> {
    return Number(await this.session.getProperty(BLOB_BYTES)) > CAREFUL_BYTES_MIN;
  }

  /**
   * Reads the rows of a range. It starts no further native read once the values total `bytesMax`.
   */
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

class RocksDbReader extends SessionReader implements ReadOnlyStore {
  close(): Promise<void> {
    return this.session.close();
  }
}

/** Exported for a test, which counts the bytes of its native reads. */
export class RocksDbSnapshot extends SessionReader implements KeyValueSnapshot {
  #isReleased = false;

  /**
   * Iterates with bounded memory. The binding reads a fixed number of rows, whatever their size, so
   * hundreds of large rows could be in memory together. A large range is therefore split into
   * pieces by its approximate size. If the store has many blob files, the size of a piece is
   * unknown, so only a few rows are read at a time.
   */
  override async *iterate(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    const isPlain = Object.values(options).every((option) => option === undefined);
    const hasLargeValues = Number(await this.session.getProperty(BLOB_BYTES)) > PIECE_BYTES_MAX;
    if (isPlain && hasLargeValues && !isEmptyRange(range)) {
      yield* this.#iterateFew(range);
      return;
    }
    if (!isPlain || isEmptyRange(range)) {
      yield* super.iterate(range, options);
      return;
    }
    const pieces = [range];
    for (let piece = pieces.pop(); piece !== undefined; piece = pieces.pop()) {
      const halves = (await this.#isSmall(piece)) ? undefined : await this.#halve(piece);
      if (halves === undefined) yield* super.iterate(piece);
      else pieces.push(...halves.reverse());
    }
  }

  /**
   * Iterates over a range with little memory. Each native read fetches one row if the previous rows
   * were large, and eight if they were small.
   */
  async *#iterateFew({ start, end }: KeyRange): AsyncGenerator<KeyValueRow> {
    let next = start;
    for (let capacity = 1; ;) {
      const limit = capacity * FEW_READS_MAX;
      const range = nativeRange({ start: next, end }, { limit }, capacity);
      const rows = await this.collect(range, FEW_BYTES_MAX);
      yield* rows;
      const last = rows.at(-1);
      if (last === undefined) return;
      next = keyAfter(last.key);
      capacity = rows.length <= FEW_ROWS_MAX ? 1 : FEW_ROWS_MAX;
    }
  }

  /**
   * Splits a range midway between its first and its last key, so that both halves have rows.
   * Returns undefined if it has fewer than two.
   */
  async #halve(range: KeyRange): Promise<KeyRange[] | undefined> {
    const outermost = async (reverse: boolean) =>
      (await this.scan(range, { limit: 1, keysOnly: true, reverse }))[0]?.key ?? EMPTY;
    const [first, last] = [await outermost(false), await outermost(true)];
    const at = last.findIndex((byte, index) => byte !== first[index]);
    if (at < 0) return undefined;
    const middle = Uint8Array.from(last.subarray(0, at + 1));
    middle[at] = Math.ceil(((first[at] ?? 0) + (last[at] as number)) / 2);
    return [
      { start: first, end: middle },
      { start: middle, end: keyAfter(last) },
    ];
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

/** A batch that waits to be written, with the callbacks of its promise. */
interface QueuedWrite {
  readonly batch: WriteBatch;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The RocksDB engine. It writes one native batch at a time, since the thread pool could reorder
 * two. Batches that arrive during a write, or before the next microtask, share the next native
 * batch.
 */
class RocksDbEngine extends SessionReader implements KeyValueEngine {
  #queue: QueuedWrite[] = [];
  #running: Promise<void> | undefined;
  #failure: unknown;
  #isFull = false;
  readonly #closing = new AbortController();
  readonly #options: RocksDbOptions;
  readonly #reclaimer: BlobReclaimer;
  readonly directory: string;

  constructor(session: NativeSession, directory: string, options: RocksDbOptions) {
    super(session);
    this.directory = directory;
    this.#options = options;
    boundInfoLogs(directory, this.#closing.signal);
    this.#reclaimer = new BlobReclaimer(session, directory, (error) => {
      options.onReclaimOutcome?.(error);
    });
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
    await this.session.flush().catch((error: unknown) => Promise.reject(this.#noted(error)));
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
    return { ...parseRocksDbStatistics(text), properties };
  }

  /**
   * Closes the store. Writes that wait for disk space are abandoned, since they can be replayed
   * from the Raft log.
   */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#reclaimer.close();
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
        // Remember the failure and refuse all later batches, since they must not become visible
        // without this batch.
        const isFirst = this.#failure === undefined;
        this.#failure ??= this.#noted(error);
        for (const write of writes) write.reject(error);
        const isGivenUp = this.#isFull && this.#closing.signal.aborted;
        if (isFirst && !isGivenUp) this.#options.onFailure?.(writeError(error));
      }
    }
    this.#running = undefined;
  }

  /**
   * Writes batches as one native batch, and retries while the disk is full. That is safe, since a
   * failed batch is not applied at all.
   */
  async #writeTogether(writes: readonly QueuedWrite[]): Promise<void> {
    let count = 0;
    for (const { batch } of writes) count += batch.count;
    if (count === 0) return;
    for (let unexplained = 0; ;) {
      const native = this.session.write({ capacity: count, autoDestroy: true });
      for (const { batch } of writes) addOperations(native, batch);
      try {
        await native.flush();
        this.#reclaimer.noteWrite();
        this.#setFull(false);
        return;
      } catch (error) {
        const reason = await this.#failureReason();
        const hasNoSpace = isDiskFull(reason);
        if (hasNoSpace) this.#setFull(true);
        unexplained = reason === undefined ? unexplained + 1 : 0;
        const isFinal = (reason !== undefined && !hasNoSpace) || unexplained > UNEXPLAINED_MAX;
        if (isFinal || this.#closing.signal.aborted) throw reason ?? error;
        await sleep(SPACE_RETRY_MS, undefined, this.#closing).catch(() => undefined);
      }
    }
  }

  /**
   * Flushes the store to find out why a write failed: the write's own error gives no reason, but
   * that of the next flush does. Returns undefined if the store has recovered.
   */
  async #failureReason(): Promise<Error | undefined> {
    try {
      await this.session.flush();
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }

  /** Reports the error of a write or a flush as damage, and returns the error to throw. */
  #noted(error: unknown): unknown {
    if (this.#isFull || isDiskFull(error) || this.#closing.signal.aborted) return error;
    const failure = new StoreFailure(error);
    this.#options.onDamage?.(failure);
    return failure;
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

function writeError(cause: unknown): Error {
  const message =
    `The store takes no more writes: ${errorMessage(cause)}. Check the disk below the data ` +
    "directory. The next start repairs the store, or says why it cannot";
  return new Error(message, { cause });
}

function addOperations(native: NativeWriteBatch, { kinds, first, second }: WriteBatch): void {
  for (let i = 0; i < kinds.length; i++) {
    const kind = kinds[i];
    if (kind === BATCH_PUT) native.tryPut(first[i] as Uint8Array, second[i] as Uint8Array);
    else if (kind === BATCH_DELETE) native.tryDelete(first[i] as Uint8Array);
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

/** Returns the smallest key that is greater than this one. */
function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

function isEmptyRange({ start, end }: KeyRange): boolean {
  return end.length > 0 && Buffer.compare(start, end) >= 0;
}
