import { assert, assertPresent } from "#base/assert";
import { type Configuration, EMPTY_CONFIGURATION, isJoint, memberIds } from "./configuration.ts";
import { type InflightLimits, Progress } from "./progress.ts";
import {
  type AckedIndexLookup,
  jointCommittedIndex,
  jointVoteResult,
  type VoteResult,
} from "./quorum.ts";

/** Votes counted so far. */
export interface VoteTally {
  readonly granted: number;
  readonly rejected: number;
  readonly result: VoteResult;
}

/**
 * Tracks a group's configuration, the replication progress of every member, and the votes of an
 * election.
 */
export class ProgressTracker {
  /** Members in ascending order of id: the order of every broadcast. */
  peers: readonly Progress[] = [];
  #configuration: Configuration = EMPTY_CONFIGURATION;
  #byId = new Map<number, Progress>();
  readonly #votes = new Map<number, boolean>();
  readonly #limits: InflightLimits;
  readonly #matchOf: AckedIndexLookup = (id) => this.#byId.get(id)?.match;

  constructor(limits: InflightLimits) {
    this.#limits = limits;
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  progressOf(id: number): Progress | undefined {
    return this.#byId.get(id);
  }

  /**
   * Switches to a changed configuration.
   *
   * @param fresh     members whose progress is reset
   * @param lastIndex the index at which probing of new members starts
   */
  adopt(configuration: Configuration, fresh: ReadonlySet<number>, lastIndex: number): void {
    const learners = new Set(configuration.learners);
    const byId = new Map<number, Progress>();
    for (const id of memberIds(configuration)) {
      const known = fresh.has(id) ? undefined : this.#byId.get(id);
      const progress = known ?? this.#createProgress(id, lastIndex);
      progress.isLearner = learners.has(id);
      byId.set(id, progress);
    }
    this.#configuration = configuration;
    this.#byId = byId;
    this.peers = [...byId.values()];
  }

  /** Removes all members, before a snapshot's membership is restored. */
  clear(): void {
    this.#configuration = EMPTY_CONFIGURATION;
    this.#byId = new Map();
    this.peers = [];
  }

  /** True if the group has a single voter and is not in a joint state. */
  isSingleton(): boolean {
    const { incoming } = this.#configuration.voters;
    return incoming.length === 1 && !isJoint(this.#configuration);
  }

  /**
   * True if the member is a voter. During joint consensus, voters of both the old and the new
   * configuration count.
   */
  isVoter(id: number): boolean {
    const { incoming, outgoing } = this.#configuration.voters;
    return incoming.includes(id) || outgoing.includes(id);
  }

  /** Highest index that a quorum has made durable. */
  committedIndex(): number {
    return jointCommittedIndex(this.#configuration.voters, this.#matchOf);
  }

  /**
   * Returns the highest value of a per-voter counter, such as the count of confirmed reads, that a
   * quorum has reached.
   */
  quorumOf(acked: AckedIndexLookup): number {
    return jointCommittedIndex(this.#configuration.voters, acked);
  }

  /** True if a quorum has been active since the last quorum check. */
  isQuorumActive(): boolean {
    const votes = new Map<number, boolean>();
    for (const peer of this.peers) {
      if (!peer.isLearner) votes.set(peer.id, peer.recentActive);
    }
    return jointVoteResult(this.#configuration.voters, votes) === "won";
  }

  resetVotes(): void {
    this.#votes.clear();
  }

  /** Records a vote. Only the first vote of each member counts. */
  recordVote(id: number, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  tallyVotes(): VoteTally {
    let granted = 0;
    let rejected = 0;
    for (const peer of this.peers) {
      const vote = peer.isLearner ? undefined : this.#votes.get(peer.id);
      if (vote === true) granted += 1;
      else if (vote === false) rejected += 1;
    }
    const result = jointVoteResult(this.#configuration.voters, this.#votes);
    return { granted, rejected, result };
  }

  /** The progress of a member that is known to exist. */
  memberProgress(id: number): Progress {
    return assertPresent(this.#byId.get(id), "the replica is a member");
  }

  #createProgress(id: number, lastIndex: number): Progress {
    assert(id > 0, "a member has an id");
    const progress = new Progress(id, Math.max(lastIndex, 1), this.#limits);
    // Mark a new member as recently active, or the next quorum check could fail before it can
    // respond.
    progress.recentActive = true;
    return progress;
  }
}
