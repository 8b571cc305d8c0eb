import type { PartitionStore, TableWatcher } from "#runtime/partition-store/index";

/** Turns the table writes of a partition's records into trace spans. */
export interface RecordTrace extends TableWatcher {
  /**
   * Called when a record has been applied.
   *
   * @param timeMs timestamp of the record
   */
  commit(store: Pick<PartitionStore, "readStored">, timeMs: number): void;
  /** Called when a record is rolled back. It will be applied again. */
  rollBack(): void;
}

export interface PartitionTracer {
  tracePartition(): RecordTrace;
}
