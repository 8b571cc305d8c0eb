import type { WriteBatch } from "#engine";

/** A table with changes that wait for the next flush. */
export interface WrittenTable {
  readonly dirtyCount: number;
  /** Moves all of them into the batch; `mayNote` lets it add rows that released builds ignore. */
  collect(batch: WriteBatch, mayNote: boolean): void;
}

/** One that keeps rows in memory. */
export interface CachedTable extends WrittenTable {
  /** Lets go of what was not used lately; between records. */
  trim(): void;
  /** The batch that was collected last is written. */
  flushed(): void;
}
