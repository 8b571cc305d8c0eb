/** The location of a record on disk. */
export interface RecordLocation {
  readonly segment: number;
  readonly offset: number;
  /** Bytes of the record, header included. */
  readonly bytes: number;
  /** Sequence number of the record's batch, which is part of the checksum's seed. */
  readonly batch: number;
}

/**
 * An entries record. It covers the entries from its first index up to the next record's first
 * index.
 */
export interface IndexedRecord extends RecordLocation {
  readonly firstIndex: number;
  /**
   * A running total of record sizes, including this record. Only differences between totals have a
   * meaning.
   */
  readonly totalBytes: number;
}

/** The array is compacted only once at least this many slots at its front are unused. */
const TRIM_SLOTS_MIN = 1024;

/** Maps one group's log indexes to the locations of their records on disk, in ascending order. */
export class RecordIndex {
  #records: IndexedRecord[] = [];
  #head = 0;

  get oldest(): IndexedRecord | undefined {
    return this.#records[this.#head];
  }

  get bytes(): number {
    const newest = this.#records.at(-1);
    return newest === undefined ? 0 : newest.totalBytes - this.#origin;
  }

  /**
   * Adds the location of the record whose entries begin at `firstIndex`. Drops earlier records that
   * begin at or after that index.
   */
  push({ segment, offset, bytes, batch }: RecordLocation, firstIndex: number): void {
    while (this.#records.length > this.#head) {
      if ((this.#records.at(-1) as IndexedRecord).firstIndex < firstIndex) break;
      this.#records.pop();
    }
    const totalBytes = (this.#records.at(-1)?.totalBytes ?? 0) + bytes;
    this.#records.push({ segment, offset, bytes, batch, firstIndex, totalBytes });
  }

  /** Returns the record that holds `index`, and the first index of the next record. */
  find(index: number): { readonly record: IndexedRecord; readonly end: number } | undefined {
    const at = this.#lastWhere((record) => record.firstIndex <= index);
    const record = this.#records[at];
    if (record === undefined) return undefined;
    return { record, end: this.#records[at + 1]?.firstIndex ?? Number.POSITIVE_INFINITY };
  }

  /**
   * Returns the first index of the newest records that together fit into `bytesMax`, or `undefined`
   * if none fits.
   */
  startOfNewest(bytesMax: number): number | undefined {
    const boundary = (this.#records.at(-1)?.totalBytes ?? 0) - bytesMax;
    const before = this.#lastWhere((record) => record.totalBytes - record.bytes < boundary);
    return this.#records[before === -1 ? this.#head : before + 1]?.firstIndex;
  }

  /** Bytes of the records that start at or below `index`. */
  bytesUpTo(index: number): number {
    const record = this.#records[this.#lastWhere(({ firstIndex }) => firstIndex <= index)];
    return record === undefined ? 0 : record.totalBytes - this.#origin;
  }

  /** Drops the records all of whose entries are at or below `index`. */
  forgetUpTo(index: number): void {
    for (;;) {
      const next = this.#records[this.#head + 1];
      if (next === undefined || next.firstIndex > index + 1) break;
      this.#head++;
    }
    if (this.#head >= TRIM_SLOTS_MIN) {
      this.#records = this.#records.slice(this.#head);
      this.#head = 0;
    }
  }

  clear(): void {
    this.#records = [];
    this.#head = 0;
  }

  /** The running total of record sizes (`totalBytes`) before the oldest record. */
  get #origin(): number {
    const { oldest } = this;
    return oldest === undefined ? 0 : oldest.totalBytes - oldest.bytes;
  }

  /**
   * Binary search: returns the position of the last record that satisfies `holds`, or -1. The
   * predicate must be true for a prefix of the records and false for the rest.
   */
  #lastWhere(holds: (record: IndexedRecord) => boolean): number {
    let low = this.#head - 1;
    let high = this.#records.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (holds(this.#records[middle] as IndexedRecord)) low = middle;
      else high = middle - 1;
    }
    return low < this.#head ? -1 : low;
  }
}
