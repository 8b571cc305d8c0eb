import type { EngineStatistics } from "./engine-statistics.ts";
import type { WriteBatch } from "./write-batch.ts";

/** Keys from `start` inclusive to `end` exclusive, in byte order; an empty `end` means no end. */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** A key and its value. The code that reads the row owns both byte arrays. */
export interface KeyValueRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The value is in the form of `compress`. Only `keepsCompressed` yields such rows. */
  readonly isCompressed?: true;
}

/** Options of `scan` and `iterate`. */
export interface ScanOptions {
  /** The most rows to return. For `iterate`, it limits the total over all pages. */
  readonly limit?: number;
  /**
   * A page of `scan` may end before `limit` once its values reach this many bytes. `iterate` treats
   * it as a hint that values may be large, and reads fewer rows ahead.
   */
  readonly bytesMax?: number;
  /** Reads from the end of the range to its start. */
  readonly reverse?: boolean;
  /** Leaves every `value` empty, which saves reading the values. */
  readonly keysOnly?: boolean;
  /** Lets `iterate` yield the values that are stored compressed as they are, after a check. */
  readonly keepsCompressed?: boolean;
}

/**
 * The most rows that one `scan` returns. Read the rest with a range that starts after the last key.
 */
export const SCAN_LIMIT_MAX = 10_000;

/** Reads rows from the latest state or from a snapshot. */
export interface KeyValueReader {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /**
   * Reads the values of several keys in one call, which is several times cheaper per key than
   * `get`.
   */
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  /** One page of a range; `limit` defaults to and is capped at `SCAN_LIMIT_MAX`. */
  scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]>;
  /**
   * Iterates over a range, page by page. It sees the rows as they were when the iteration began.
   */
  iterate(range: KeyRange, options?: ScanOptions): AsyncIterable<KeyValueRow>;
}

/** A read-only view of a store that another process writes, as of its opening or later. */
export interface ReadOnlyStore extends KeyValueReader {
  close(): Promise<void>;
}

/** A point-in-time view of the store. It must be released before the engine closes. */
export interface KeyValueSnapshot extends KeyValueReader {
  release(): Promise<void>;
}

/**
 * Ordered key-value store of one node.
 *
 * Writes are atomic per batch, visible in the order of `write` calls, and not durable before
 * `flush`: after a power loss the store holds some prefix of the batches. First key byte `0xff` is
 * reserved for the cluster; everything below belongs to the product. No write may name the empty
 * key, which the engine uses itself.
 */
export interface KeyValueEngine extends KeyValueReader {
  /**
   * The folder of the engine's files, for `openRocksDbReader`. Undefined if the engine has no
   * files.
   */
  readonly directory?: string | undefined;
  /** True if large values are stored compressed. Images may then compress them too. */
  readonly compresses?: boolean;
  /**
   * Takes the result of `compress`, and returns a value for this engine's batches that stands for
   * the original. It returns undefined if the engine needs the original.
   */
  adoptCompressed?(compressed: Uint8Array): Uint8Array | undefined;
  snapshot(): KeyValueSnapshot;
  /** True while writes wait for disk space. Reads continue meanwhile. */
  readonly isFull?: boolean;
  /** Applies a batch atomically. The batch's arrays must not change until the promise settles. */
  write(batch: WriteBatch): Promise<void>;
  /** Makes every batch written so far durable. */
  flush(): Promise<void>;
  /**
   * Frees the disk space of deleted rows now. It rewrites all files, so use it only when little
   * data remains.
   */
  compact?(): Promise<void>;
  /**
   * Returns the engine's statistics, including the values of the requested RocksDB `properties`
   * that it supports.
   */
  statistics(properties: readonly string[]): Promise<EngineStatistics>;
  /**
   * Waits for running operations, then closes. It is a bug if snapshots or iterators are still
   * open.
   */
  close(): Promise<void>;
}
