/** Decodes what `PartitionScanner.journal` reads; a thread can load this without the processor. */
export { entriesOfRun, runOf, type StoredRun } from "#runtime/partition-store/index";
