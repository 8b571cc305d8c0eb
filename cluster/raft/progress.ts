import { Inflights } from "./inflights.ts";

/** The mode in which a leader replicates to one follower. */
export type ProgressState = "probe" | "replicate" | "snapshot";

export interface InflightLimits {
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
}

/** A read-only copy of a replica's `Progress`, for display. */
export interface ProgressStatus {
  readonly id: number;
  readonly state: ProgressState;
  readonly match: number;
  readonly next: number;
  readonly isLearner: boolean;
  readonly isPaused: boolean;
  readonly pendingSnapshot: number;
  readonly recentActive: boolean;
  readonly inflightCount: number;
  readonly isInflightFull: boolean;
}

/**
 * The replication progress of one replica, as the leader tracks it.
 *
 *   probe      one append at a time, until the leader finds where the logs match
 *   replicate  appends are pipelined ahead of their acknowledgements, within the window
 *   snapshot   nothing is sent until the follower has the entries that were compacted
 *
 *   P1  `match < next`
 */
export class Progress {
  readonly id: number;
  state: ProgressState = "probe";
  /** Highest index known to be durable on the replica. */
  match = 0;
  /** First index to send next. */
  next: number;
  /**
   * The highest commit index sent to the replica, which may not have received it. It serves only to
   * avoid redundant empty appends.
   */
  sentCommit = 0;
  /** The index of the snapshot that is being sent, or 0. */
  pendingSnapshot = 0;
  /** True if the replica has responded since the last quorum check. */
  recentActive = false;
  isLearner = false;
  /** True while appends are paused until the replica responds. */
  appendsPaused = false;
  /**
   * True if the follower does not know the group's membership yet, so it must get a snapshot before
   * any entries.
   */
  needsSnapshot = false;
  readonly inflights: Inflights;

  constructor(id: number, next: number, limits: InflightLimits) {
    this.id = id;
    this.next = next;
    this.inflights = new Inflights(limits.inflightAppendsMax, limits.inflightBytesMax);
  }

  /** Resets the replication progress. Called whenever the local replica changes its role. */
  reset(next: number): void {
    this.#enter("probe");
    this.match = 0;
    this.next = next;
    this.sentCommit = 0;
    this.recentActive = false;
    this.needsSnapshot = false;
  }

  becomeProbe(): void {
    // After a snapshot, probe from the snapshot's index, which may be ahead of `match`.
    const known = this.state === "snapshot" ? this.pendingSnapshot : 0;
    this.#enter("probe");
    this.next = Math.max(this.match, known) + 1;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Records that an append with this many entries and payload bytes was sent. */
  sentEntries(count: number, bytes: number): void {
    if (this.state === "replicate") {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      // When the in-flight window is full, send no more entries until the follower responds. Empty
      // appends may still be sent.
      this.appendsPaused = this.inflights.isFull();
    } else if (count > 0) {
      this.appendsPaused = true;
    }
  }

  /** True if a message now could raise the commit index of the replica. */
  canRaiseCommit(committed: number): boolean {
    return committed > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** Records an acknowledgement. Returns false if it does not advance `match`. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.appendsPaused = false;
    this.needsSnapshot = false;
    return true;
  }

  /**
   * Lowers `next` after a rejection. Returns false if the rejection is stale.
   *
   * @param rejected index of the entry that did not match
   * @param hint     highest index that may match
   */
  maybeDecrease(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      // While probing, only one message is in flight, and only the response to that message counts.
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.appendsPaused = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  isPaused(): boolean {
    return this.state === "snapshot" || this.appendsPaused;
  }

  status(): ProgressStatus {
    return {
      id: this.id,
      state: this.state,
      match: this.match,
      next: this.next,
      isLearner: this.isLearner,
      isPaused: this.isPaused(),
      pendingSnapshot: this.pendingSnapshot,
      recentActive: this.recentActive,
      inflightCount: this.inflights.count,
      isInflightFull: this.inflights.isFull(),
    };
  }

  #enter(state: ProgressState): void {
    this.appendsPaused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }
}
