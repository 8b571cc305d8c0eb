import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import type { UndoLog } from "../tables/undo-log.ts";
import { INITIAL_METADATA, type PartitionMetadata } from "./partition-metadata.ts";

/** A partition's metadata row in memory. Several tables keep their counters in it. */
export class CurrentMetadata {
  row: PartitionMetadata = INITIAL_METADATA;
  /** True if the next flush has to write the row. */
  isDirty = false;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;

  constructor(partitionId: number, undo: UndoLog) {
    this.#undo = undo;
    this.#assert = rowAssertion(partitionId, "sequence");
  }

  /** Changes the metadata while a record is applied. A rollback of the record restores it. */
  change(change: Partial<PartitionMetadata>): void {
    const before = this.row;
    this.set(change);
    this.#undo.push(() => {
      this.row = before;
    });
  }

  /** Changes the metadata between records, without undo. */
  set(change: Partial<PartitionMetadata>): void {
    this.row = { ...this.row, ...change };
    this.isDirty = true;
  }

  /**
   * Asserts that a new queue row has the partition's latest sequence number, since queues are
   * sorted by that number.
   */
  assertNewest(sequence: number): void {
    const isNewest = sequence === this.row.sequence;
    this.#assert(isNewest, "a row gets its number when it is added", sequence);
  }
}
