import type { PartitionStore, TableWatcher } from "#runtime/partition-store/index";

/** Turns what the records of a partition write into spans. */
export interface RecordTrace extends TableWatcher {
  /** The record is applied. @param timeMs of the record */
  commit(store: Pick<PartitionStore, "readStored">, timeMs: number): void;
  /** The record is taken back, and will be applied again. */
  rollBack(): void;
}

export interface PartitionTracer {
  tracePartition(): RecordTrace;
}
