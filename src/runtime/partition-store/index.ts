/**
 * The tables of a partition: a write-behind cache over the engine, and the stored form of rows.
 *
 * The store makes no decisions; the state machine does. The caller applies records one at a time,
 * and flushes.
 */

export { ageCacheBudgets, type CacheBudgets, createCacheBudgets } from "./cache/cache-budgets.ts";
export { CacheBudget } from "./cache/generational-cache.ts";
export {
  encodeImageBlock,
  IMAGE_BLOCK_KINDS,
  type ImageBlock,
  readImageBlocks,
} from "./image/image-blocks.ts";
export { partitionDigest } from "./image/partition-digest.ts";
export {
  countImageRows,
  emptyImageAfterLoss,
  imageAfterLoss,
  PartitionImage,
  verifyImage,
} from "./image/partition-image.ts";
export { restorePartition } from "./image/restore-partition.ts";
export { sliceDigest } from "./image/slice-digest.ts";
export { instancePartitionKey, partitionRange, wholePartitionRange } from "./keys.ts";
export { type ChangeNotePosition, ChangeNotes } from "./metadata/change-notes.ts";
export { preparePartitionTables, wipePartition } from "./metadata/marker.ts";
export type { BackupCutPosition } from "./metadata/partition-metadata.ts";
export { PartitionStore } from "./partition-store.ts";
export {
  decodeJournalRun,
  encodeJournalRun,
  JournalScanPageSizes,
  type StoredJournalRun,
} from "./reads/journal-runs.ts";
export { AdaptivePageSize } from "./reads/large-rows.ts";
export { findLikelyListedIds } from "./reads/likely-listed.ts";
export { PacedReader, type ReadPace } from "./reads/paced-reader.ts";
export { isJournalRetained } from "./reads/payload-rows.ts";
export { countPausedInvocations, countRetainedInvocations } from "./reads/retained-count.ts";
export type { ChangeFeedRows } from "./rows/change-rows.ts";
export { encodeStatusWithJournal, journalEntriesInRow, rowHasJournal } from "./rows/ended-rows.ts";
export type { LongJournal } from "./rows/long-journals.ts";
export { countRetries, type RetryCursor } from "./rows/retry-rows.ts";
export { compareTimers, timerName } from "./rows/timer-keys.ts";
export type { InstanceRow, StoredInvocation } from "./scans.ts";
export { type ContentDecryptor, PartitionTables } from "./scans.ts";
export { type FlushGroup, StoreFlusher } from "./store-flusher.ts";
export type {
  FlushedLogRange,
  InvocationWriteListener,
  PartitionStoreOptions,
} from "./store-options.ts";
export type { TableWatcher } from "./table-watcher.ts";
export type { RowWriteListener, WrittenRow } from "./tables/row-table.ts";
