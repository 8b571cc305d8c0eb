import type {
  InvocationId,
  InvocationResult,
  InvocationStatus,
  JournalEntry,
} from "#core/model/index";

/** Hears what a record writes while it is applied. The record may still be rolled back. */
export interface TableWatcher {
  onPut(id: InvocationId, before: InvocationStatus | undefined, after: InvocationStatus): void;
  /** @param result if the invocation ends and leaves no row */
  onDelete(id: InvocationId, before: InvocationStatus | undefined, result?: InvocationResult): void;
  onEntry(id: InvocationId, index: number, entry: JournalEntry): void;
}
