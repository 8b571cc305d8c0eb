import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { KeyValueEngine, WriteBatch } from "#engine";
import type { CacheBudgets } from "./cache/cache-budgets.ts";
import type { RowWriteListener } from "./tables/row-table.ts";

/**
 * Describes one partition's part of a flush: it has the changes after log index `from`, up to `to`.
 */
export interface FlushedLogRange {
  readonly partitionId: number;
  readonly from: number;
  readonly to: number;
}

/** A listener for all invocation rows that a store writes. */
export interface InvocationWriteListener extends RowWriteListener<InvocationStatus> {
  /**
   * Called once per write, after `onWritten` was called for each of its rows. It may add rows to
   * the batch.
   */
  onCollected(batch: WriteBatch, write: FlushedLogRange): void;
}

export interface PartitionStoreOptions {
  readonly engine: KeyValueEngine;
  readonly partitionId: number;
  /** True if the invocation's partition key falls into this partition. */
  isLocal(id: InvocationId): boolean;
  /** The cache budgets, which may be shared with other partitions. */
  readonly budgets: CacheBudgets;
  /** Returns the storage format version that the cluster has enabled. */
  format(): number;
  /** Wraps the tables in a view that decrypts user data, if that is encrypted. */
  readonly readable?: ((state: PartitionState) => PartitionState) | undefined;
  /** Notified of invocations when they are written. */
  readonly follower?: InvocationWriteListener | undefined;
}
