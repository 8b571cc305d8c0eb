/**
 * Stores large values compressed, and gives all readers the original bytes.
 *
 * A value may be any bytes of a user, also from before compression, so no fixed prefix could
 * identify a compressed one. Each store therefore has a random mark, which never leaves it. The
 * mark is stored under the empty key, in the batch of the first compressed value.
 */
import { randomBytes } from "node:crypto";
import { uncompressedLength } from "#base/compressed-header";
import { COMPRESSED_BYTES_MIN, compress, decompress, verifyCompressed } from "#compression";
import type {
  KeyRange,
  KeyValueEngine,
  KeyValueReader,
  KeyValueRow,
  KeyValueSnapshot,
  ReadOnlyStore,
  ScanOptions,
} from "./key-value-engine.ts";
import { BATCH_DELETE, BATCH_PUT, WriteBatch } from "./write-batch.ts";

const MARK_KEY = new Uint8Array(0);
const MARK_BYTES = 16;
const FIRST_KEY = Uint8Array.of(0);
/**
 * A reader pauses after decompressing this much, since a small page may hold gigabytes. A megabyte
 * takes 4 ms, and five times as long while V8 marks the heap for a full collection.
 */
const PAUSE_BYTES = 1024 * 1024;

/** Lets the event loop turn. */
type Pause = () => Promise<void>;

/** @param mayCompress returns whether every build that may open the store can decompress */
export async function withCompression(
  engine: KeyValueEngine,
  mayCompress: () => boolean,
  pause?: Pause,
): Promise<KeyValueEngine> {
  return new CompressingEngine(engine, await readMark(engine), mayCompress, pause);
}

export async function withDecompression(
  store: ReadOnlyStore,
  pause: Pause,
): Promise<ReadOnlyStore> {
  const mark = await readMark(store);
  if (mark === undefined) return store;
  return Object.assign(new DecompressingReader(store, mark, pause), { close: () => store.close() });
}

/** Closes the store if the read fails, since the caller then never gets it. */
async function readMark(store: ReadOnlyStore): Promise<Uint8Array | undefined> {
  try {
    return await store.get(MARK_KEY);
  } catch (error) {
    await store.close();
    throw error;
  }
}

class DecompressingReader implements KeyValueReader {
  readonly #reader: KeyValueReader;
  protected readonly mark: Uint8Array;
  protected readonly pause: Pause | undefined;
  #bytesSincePause = 0;

  constructor(reader: KeyValueReader, mark: Uint8Array, pause: Pause | undefined) {
    this.pause = pause;
    this.#reader = reader;
    this.mark = mark;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#reader.get(key).then((value) => value && this.#plain(value));
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const values = await this.#reader.getMany(keys);
    for (let i = 0; i < values.length; i++) {
      const stored = values[i];
      values[i] = stored && this.#plain(stored);
      if (this.#needsPause()) await this.pause?.();
    }
    return values;
  }

  async scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    const rows = await this.#reader.scan(withoutMark(range), options);
    let bytesLeft = options?.bytesMax ?? Number.POSITIVE_INFINITY;
    for (let i = 0; i < rows.length; i++) {
      const stored = rows[i] as KeyValueRow;
      const row = this.#plainRow(stored);
      rows[i] = row;
      bytesLeft -= row.value.length;
      if (bytesLeft <= 0 && row !== stored) return rows.slice(0, i + 1);
      if (this.#needsPause()) await this.pause?.();
    }
    return rows;
  }

  async *iterate(range: KeyRange, given: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    // A snapshot of RocksDB bounds its memory only in an iteration without options.
    const { keepsCompressed, ...options } = given;
    for await (const row of this.#reader.iterate(withoutMark(range), options)) {
      yield keepsCompressed === true ? this.#verifiedRow(row) : this.#plainRow(row);
      if (this.#needsPause()) await this.pause?.();
    }
  }

  #needsPause(): boolean {
    if (this.#bytesSincePause < PAUSE_BYTES) return false;
    this.#bytesSincePause = 0;
    return true;
  }

  #plainRow(row: KeyValueRow): KeyValueRow {
    const value = this.#plain(row.value);
    return value === row.value ? row : { key: row.key, value };
  }

  #verifiedRow(row: KeyValueRow): KeyValueRow {
    if (!this.hasMark(row.value)) return row;
    const value = row.value.subarray(MARK_BYTES);
    verifyCompressed(value);
    this.#bytesSincePause += uncompressedLength(value);
    return { key: row.key, value, isCompressed: true };
  }

  protected hasMark(value: Uint8Array): boolean {
    if (value.length <= MARK_BYTES) return false;
    for (let i = 0; i < MARK_BYTES; i++) if (value[i] !== this.mark[i]) return false;
    return true;
  }

  #plain(value: Uint8Array): Uint8Array {
    if (!this.hasMark(value)) return value;
    const plain = decompress(value.subarray(MARK_BYTES));
    this.#bytesSincePause += plain.length;
    return plain;
  }
}

class CompressingEngine extends DecompressingReader implements KeyValueEngine {
  readonly #engine: KeyValueEngine;
  readonly #mayCompress: () => boolean;
  #isMarkWritten: boolean;

  constructor(
    engine: KeyValueEngine,
    mark: Uint8Array | undefined,
    mayCompress: () => boolean,
    pause: Pause | undefined,
  ) {
    super(engine, mark ?? randomBytes(MARK_BYTES), pause);
    this.#engine = engine;
    this.#mayCompress = mayCompress;
    this.#isMarkWritten = mark !== undefined;
  }

  get directory(): string | undefined {
    return this.#engine.directory;
  }

  get isFull(): boolean {
    return this.#engine.isFull === true;
  }

  get compresses(): boolean {
    return this.#mayCompress();
  }

  adoptCompressed(compressed: Uint8Array): Uint8Array | undefined {
    // `write` looks only at large values, and a small one costs little either way.
    if (!this.compresses || !isLarge(compressed)) return undefined;
    return Buffer.concat([this.mark, compressed]);
  }

  snapshot(): KeyValueSnapshot {
    const snapshot = this.#engine.snapshot();
    const reader = new DecompressingReader(snapshot, this.mark, this.pause);
    return Object.assign(reader, { release: () => snapshot.release() });
  }

  write(batch: WriteBatch): Promise<void> {
    const isCompressed = this.compresses && batch.second.some(isLarge);
    return this.#engine.write(isCompressed ? this.#compressed(batch) : batch);
  }

  flush(): Promise<void> {
    return this.#engine.flush();
  }

  async compact(): Promise<void> {
    await this.#engine.compact?.();
  }

  statistics(properties: readonly string[]) {
    return this.#engine.statistics(properties);
  }

  close(): Promise<void> {
    return this.#engine.close();
  }

  #compressed({ kinds, first, second }: WriteBatch): WriteBatch {
    const batch = new WriteBatch();
    if (!this.#isMarkWritten) batch.put(MARK_KEY, this.mark);
    // An engine takes no further write after one has failed.
    this.#isMarkWritten = true;
    for (let i = 0; i < kinds.length; i++) {
      const [key, value] = [first[i] as Uint8Array, second[i] as Uint8Array];
      if (kinds[i] === BATCH_PUT) batch.put(key, this.#stored(value));
      else if (kinds[i] === BATCH_DELETE) batch.delete(key);
      else batch.deleteRange(key, value);
    }
    return batch;
  }

  #stored(value: Uint8Array): Uint8Array {
    return this.hasMark(value) ? value : (compress(value, this.mark) ?? value);
  }
}

function isLarge({ length }: Uint8Array): boolean {
  return length >= COMPRESSED_BYTES_MIN;
}

function withoutMark(range: KeyRange): KeyRange {
  return range.start.length > 0 ? range : { start: FIRST_KEY, end: range.end };
}
