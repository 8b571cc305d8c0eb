/**
 * Decoders for the output of `PartitionScanner.journal`. A thread can import them without loading
 * the processor.
 */
export {
  decodeJournalRun,
  encodeJournalRun,
  type StoredJournalRun,
} from "#runtime/partition-store/index";
