/**
 * The tables of a partition: a write-behind cache over the engine, and the stored form of rows.
 *
 * The store makes no decisions; the state machine does. The caller applies records one at a time,
 * and flushes.
 */

export { type CacheBudgets, createCacheBudgets } from "./cache-budgets.ts";
export { ChangeNotes, type NotedState } from "./change-notes.ts";
export type { ChangeRows } from "./change-rows.ts";
export { encodeEndedRow, entriesIn, hasEntries } from "./ended-rows.ts";
export type { Cut } from "./facts.ts";
export { CacheBudget } from "./generational-cache.ts";
export { blockOf, IMAGE_BLOCK_KINDS, type ImageBlock, readBlocks } from "./image-blocks.ts";
export { entriesOfRun, RunPageSizes, runOf, type StoredJournalRun } from "./journal-runs.ts";
export { instancePartitionKey, partitionRange } from "./keys.ts";
export { preparePartition, wipePartition } from "./marker.ts";
export { partitionDigest } from "./partition-digest.ts";
export {
  countRows,
  emptyImageAfterLoss,
  imageAfterLoss,
  PartitionImage,
  verifyImage,
} from "./partition-image.ts";
export { PartitionStore } from "./partition-store.ts";
export { keepsJournal } from "./payload-rows.ts";
export { restorePartition } from "./restore-partition.ts";
export { countPaused, countRetained } from "./retained-count.ts";
export type { RowFollower, WrittenRow } from "./row-table.ts";
export type { InstanceRow, StoredInvocation } from "./scans.ts";
export { type ContentReader, PartitionTables } from "./scans.ts";
export { type FlushGroup, StoreFlusher } from "./store-flusher.ts";
export type { CollectedWrite, InvocationFollower, PartitionStoreOptions } from "./store-options.ts";
export type { TableWatcher } from "./table-watcher.ts";
export { compareTimers, timerName } from "./timer-keys.ts";
