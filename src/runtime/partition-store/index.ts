/**
 * The tables of a partition: a write-behind cache over the engine, and the stored form of rows.
 *
 * The store makes no decisions; the state machine does. The caller applies records one at a time,
 * and flushes.
 */

export { type CacheBudgets, createCacheBudgets } from "./cache/cache-budgets.ts";
export { CacheBudget } from "./cache/generational-cache.ts";
export { blockOf, IMAGE_BLOCK_KINDS, type ImageBlock, readBlocks } from "./image/image-blocks.ts";
export { partitionDigest } from "./image/partition-digest.ts";
export {
  countRows,
  emptyImageAfterLoss,
  imageAfterLoss,
  PartitionImage,
  verifyImage,
} from "./image/partition-image.ts";
export { restorePartition } from "./image/restore-partition.ts";
export { instancePartitionKey, partitionRange } from "./keys.ts";
export { ChangeNotes, type NotedState } from "./metadata/change-notes.ts";
export { preparePartition, wipePartition } from "./metadata/marker.ts";
export type { Cut } from "./metadata/partition-metadata.ts";
export { PartitionStore } from "./partition-store.ts";
export { entriesOfRun, RunPageSizes, runOf, type StoredJournalRun } from "./reads/journal-runs.ts";
export { keepsJournal } from "./reads/payload-rows.ts";
export { countPaused, countRetained } from "./reads/retained-count.ts";
export type { ChangeRows } from "./rows/change-rows.ts";
export { encodeEndedRow, entriesIn, hasEntries } from "./rows/ended-rows.ts";
export { compareTimers, timerName } from "./rows/timer-keys.ts";
export type { InstanceRow, StoredInvocation } from "./scans.ts";
export { type ContentReader, PartitionTables } from "./scans.ts";
export { type FlushGroup, StoreFlusher } from "./store-flusher.ts";
export type { CollectedWrite, InvocationFollower, PartitionStoreOptions } from "./store-options.ts";
export type { TableWatcher } from "./table-watcher.ts";
export type { RowFollower, WrittenRow } from "./tables/row-table.ts";
