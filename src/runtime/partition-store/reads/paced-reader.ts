import type { KeyRange, KeyValueReader, KeyValueRow, ScanOptions } from "#engine";
import { AdaptivePageSize, readRangeInPages } from "./large-rows.ts";

/** Pays for bytes that were read, and resolves when the reader may go on. */
export type ReadPace = (bytes: number) => Promise<void>;

/** Each row counts this much besides its key and value, since small rows cost more per byte. */
export const ROW_COST_BYTES = 512;
const PAGE = { rowsMax: 256, firstRows: 8, bytes: 256 * 1024 };

/**
 * Reads at a pace, for scans in the background. It keeps no iterator open while it waits, since
 * that would keep the engine's old files on disk. So the pages of one iteration are of different
 * moments, unless the underlying reader is a snapshot.
 */
export class PacedReader implements KeyValueReader {
  readonly #reader: KeyValueReader;
  readonly #pace: ReadPace;

  constructor(reader: KeyValueReader, pace: ReadPace) {
    this.#reader = reader;
    this.#pace = pace;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const value = await this.#reader.get(key);
    await this.#pace(ROW_COST_BYTES + key.length + (value?.length ?? 0));
    return value;
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    const rows = await this.#reader.scan(range, options);
    // A key alone takes half the time of a row.
    let bytes = rows.length * ROW_COST_BYTES * (options?.keysOnly === true ? 0.5 : 1);
    for (const { key, value } of rows) bytes += key.length + value.length;
    await this.#pace(bytes);
    return rows;
  }

  /** Iterates forwards over the whole range, and always reads the values. */
  async *iterate(range: KeyRange): AsyncGenerator<KeyValueRow> {
    const size = new AdaptivePageSize(PAGE.rowsMax, PAGE.firstRows, PAGE.bytes);
    for await (const rows of readRangeInPages(this, range, { size, isUneven: true })) yield* rows;
  }
}
