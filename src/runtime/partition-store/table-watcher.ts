import type {
  InvocationId,
  InvocationResult,
  InvocationStatus,
  JournalEntry,
} from "#core/model/index";

/** A listener for a record's changes while it is applied. The record may still be rolled back. */
export interface TableWatcher {
  onPut(id: InvocationId, before: InvocationStatus | undefined, after: InvocationStatus): void;
  /**
   * Called when an invocation's row is deleted.
   * @param result the result of an invocation that ends without leaving a row
   */
  onDelete(id: InvocationId, before: InvocationStatus | undefined, result?: InvocationResult): void;
  onEntry(id: InvocationId, index: number, entry: JournalEntry): void;
}

/** The observers to which the tables report the changes of the record that is being applied. */
export interface RecordObservers {
  readonly watcher: TableWatcher | undefined;
  readonly changedIds: Set<InvocationId> | undefined;
  readonly appendedTypes: number[];
}
