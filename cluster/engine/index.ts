/**
 * Ordered key-value storage of one node: the interface and the RocksDB engine.
 *
 * It deals only in bytes, not in tables, codecs or partitions. The caller is responsible for the
 * key layout (first byte below `0xff`) and for durability: a write is durable after `flush`, and
 * until then only a replay of the log restores it.
 */

export { isDiskFull, isStoreFailure, StoreFailure } from "#base/store-failure";
export { withCompression } from "./compressing-engine.ts";
export type { EngineStatistics } from "./engine-statistics.ts";
export {
  type KeyRange,
  type KeyValueEngine,
  type KeyValueReader,
  type KeyValueRow,
  type KeyValueSnapshot,
  type ReadOnlyStore,
  SCAN_LIMIT_MAX,
  type ScanOptions,
} from "./key-value-engine.ts";
export { MemoryEngine } from "./memory-engine.ts";
export { openRocksDbEngine, openRocksDbReader, type RocksDbOptions } from "./rocksdb-engine.ts";
export { SortedRows } from "./sorted-rows.ts";
export { watchReads } from "./watched-engine.ts";
export { WriteBatch } from "./write-batch.ts";
