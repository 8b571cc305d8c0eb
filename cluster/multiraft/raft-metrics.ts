import type { Counter, Summary } from "#base/metric";
import type { RaftRole } from "#raft";

/** The metrics that a node's Raft groups record. Durations are in seconds. */
export interface RaftMetrics {
  /** Bytes of each accepted proposal. */
  readonly recordBytes: Summary;
  /** Time from the first proposal of a batch until the batch is committed. */
  readonly commitDuration: Summary;
  readonly applyBatchEntries: Summary;
  /**
   * Time to apply a batch of entries. Batches that had to load rows from disk are not counted,
   * since their time includes waiting.
   */
  readonly applyDuration: Summary;
  readonly groupsPerWrite: Summary;
  /** Counters of proposals, one for each outcome. */
  readonly proposals: {
    readonly committed: Counter;
    readonly committedBytes: Counter;
    readonly notLeader: Counter;
    /** Proposals that were accepted, and then dropped because leadership was lost. */
    readonly dropped: Counter;
    readonly overloaded: Counter;
    readonly storageFull: Counter;
  };
  readonly electionsWon: Counter;
  readonly electionsLost: Counter;
  readonly logTruncations: Counter;
  readonly reads: Counter;
  readonly confChanges: Counter;
  readonly replicasDestroyed: Counter;
  /** Entries written to the local log, whichever replica led. */
  readonly entriesStored: Counter;
  /**
   * Time from the commit of entries until the state machine gets them, recorded separately for
   * leaders and followers.
   */
  readonly commitToApply: { readonly leader: Summary; readonly follower: Summary };
  onSnapshot(direction: "sent" | "received", isOk: boolean): void;
  /** Called when a bug has stopped a group on this node. */
  onFailed(group: number): void;
  /** Called when a group gets a different leader. */
  onLeaderChange(group: number): void;
}

/** A batch of entries that has just been applied synchronously. Times are in milliseconds. */
export interface AppliedBatchTiming {
  readonly isLeader: boolean;
  readonly count: number;
  readonly committedMs: number;
  readonly startMs: number;
}

/** Records how long a batch waited after its commit, its size, and how long applying took. */
export function recordApplyMetrics(
  host: { readonly metrics: RaftMetrics; nowMs(): number },
  { isLeader, count, committedMs, startMs }: AppliedBatchTiming,
): void {
  const { commitToApply, applyBatchEntries, applyDuration } = host.metrics;
  const waited = isLeader ? commitToApply.leader : commitToApply.follower;
  waited.observe((startMs - committedMs) / 1_000);
  applyBatchEntries.observe(count);
  applyDuration.observe((host.nowMs() - startMs) / 1_000);
}

/** Counts elections and leaders of one group by watching its core. */
export class ElectionMetricsRecorder {
  readonly #metrics: RaftMetrics;
  readonly #group: number;
  #role: RaftRole = "follower";
  #leaderId = 0;

  constructor(metrics: RaftMetrics, group: number) {
    this.#metrics = metrics;
    this.#group = group;
  }

  /**
   * Counts a won or lost election, or a new leader. Call it whenever the role or the leader may
   * have changed.
   */
  note({ role, leaderId }: { readonly role: RaftRole; readonly leaderId: number }): void {
    if (role !== this.#role) {
      const wasCandidate = this.#role === "candidate" || this.#role === "pre-candidate";
      if (role === "leader") this.#metrics.electionsWon.add();
      else if (role === "follower" && wasCandidate) this.#metrics.electionsLost.add();
      this.#role = role;
    }
    if (leaderId === this.#leaderId || leaderId === 0) return;
    this.#leaderId = leaderId;
    this.#metrics.onLeaderChange(this.#group);
  }
}
