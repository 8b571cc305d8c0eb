import type { CommittedEntry } from "./state-machine.ts";

/** A page of committed entries, in the form in which the state machine received them. */
export interface CommittedPage {
  readonly entries: readonly CommittedEntry[];
  /** The last index that this page covers. The next page begins after it. */
  readonly lastIndex: number;
}

/** The outcome of `PartitionLog.propose`. */
export type ProposeResult = "accepted" | "not-leader" | "overloaded" | "storage-full";

/** The replicated log of one partition, as this node sees it. */
export interface PartitionLog {
  readonly partitionId: number;
  /** Id of this replica in its group. It is never reused after the replica is removed. */
  readonly replicaId: number;
  /** True while this replica leads and has applied every entry of earlier terms. */
  readonly isLeader: boolean;
  /** Current Raft term; usable as leader epoch. */
  readonly term: number;
  readonly leaderNode: number | undefined;
  /**
   * Index of the last entry that was passed to the state machine, or skipped because it holds no
   * proposal.
   */
  readonly appliedIndex: number;
  /**
   * Proposes an entry. The call is synchronous and is not acknowledged: the caller learns of
   * success when the entry is applied.
   *
   * Proposals made in one turn of the event loop share a batch and keep their order. The log takes
   * ownership of `data`, so the caller must not change it. An accepted proposal may still be lost
   * if leadership is lost, which `onLeadership` reports. `overloaded` means that the bytes waiting
   * for the disk or the state machine are at their limit, and `storage-full` that the disk is full.
   * After either, `StateMachine.onCapacity` signals when to retry.
   */
  propose(data: Uint8Array): ProposeResult;
  /**
   * Whether a proposal of this size would be accepted now, so that the caller can skip encoding it.
   * If not, `StateMachine.onCapacity` signals when to retry. Small and large proposals have
   * separate limits.
   */
  hasCapacity(bytes: number): boolean;
  /**
   * True if a refused proposal still does not fit, or `StateMachine.onCapacity` is about to be
   * called. Otherwise a leader has no reason to hold proposals back.
   */
  readonly awaitsCapacity: boolean;
  /**
   * Resolves with a linearizable read point once this replica has applied up to it.
   *
   * @throws ClusterError `NOT_LEADER` when leadership is unknown or lost meanwhile
   */
  readIndex(): Promise<number>;
  /**
   * Reads a page of the entries after `after`, at most up to `upTo`, which must be committed.
   * Returns undefined if they have been compacted.
   */
  read(after: number, upTo: number): CommittedPage | undefined;
  /**
   * Requests that the leader transfer leadership to the replica on `nodeId`. Does nothing if that
   * is not possible.
   */
  transferLeadership(nodeId: number): void;
  /** Stops this replica until the node restarts, as an error of its state machine does. */
  fail(error: unknown): void;
  /**
   * Reports that the store has durably flushed everything up to `index`, so the log may be
   * compacted up to there.
   */
  compact(index: number, reason?: CompactionReason): void;
  /**
   * Returns the approximate log bytes that a flush and `compact` could free, not counting entries
   * kept for lagging members. If this log keeps old segments from being reused, the result is at
   * least the size of a segment.
   */
  appendedBytesSinceCompaction(): number;
}

/**
 * Why a log is compacted: on `request` (the default), or because of its `size`. Only the latter
 * keeps the entries that a recently failed node still needs.
 */
export type CompactionReason = "request" | "size";
