import type { Entry } from "./entry.ts";
import type { ConfState, HardState, Snapshot } from "./snapshot.ts";

/** The reason why an index is not in the log: it is before the first entry, or after the last. */
export type MissingIndexReason = "compacted" | "unavailable";

/** The persisted state that a replica starts from. */
export interface InitialRaftState {
  readonly hardState: HardState;
  /** Membership as of the last *applied* index, not of the last index. */
  readonly confState: ConfState;
}

/**
 * The Raft core's read interface to the stable part of one group's log.
 *
 * Only applied entries may be compacted away.
 *
 * All methods are synchronous and have no side effects. They return a `MissingIndexReason` for a
 * missing index. An implementation that fails for another reason, such as a lost disk, throws, and
 * the replica must then be stopped.
 */
export interface RaftStorage {
  /**
   * Returns the persisted hard state and membership. It is called once, when the replica is
   * created.
   */
  initialState(): InitialRaftState;
  /**
   * Entries `lo` (inclusive) to `hi` (exclusive), cut so that their `encodedEntrySize` fits
   * `bytesMax`.
   *
   * At least one entry is returned when `lo < hi`, however large. The array belongs to the caller;
   * the entries are shared. "compacted" if `lo` is below the first index, "unavailable" if `hi - 1`
   * is above the last. Called on the hot path for committed entries: serve the newest entries from
   * memory.
   */
  entries(lo: number, hi: number, bytesMax: number): Entry[] | MissingIndexReason;
  /** Term of the entry at `index`; known for `firstIndex() - 1` to `lastIndex()`. */
  term(index: number): number | MissingIndexReason;
  /** Index of the first entry that `entries` can return; 1 for an empty new log. */
  firstIndex(): number;
  /** Index of the last stable entry; `firstIndex() - 1` if there is none. */
  lastIndex(): number;
  /**
   * Returns a snapshot for a follower that needs compacted entries.
   *
   * The snapshot's membership must include the follower, or the follower ignores it and requests
   * another. So never return a snapshot that is older than the last applied membership change.
   */
  snapshot(): Snapshot | "temporarily-unavailable";
}
