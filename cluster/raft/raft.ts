import { assert } from "#base/assert";
import { toConfState } from "./configuration.ts";
import type { Entry } from "./entry.ts";
import { payloadSizeOf } from "./entry.ts";
import { RaftLog } from "./log.ts";
import { isHeldUntilDurable } from "./message-kinds.ts";
import { type Message, type MessageDraft, NO_NODE } from "./messages.ts";
import type { RaftLogger, RaftSettings } from "./options.ts";
import { ReadOnlyQueue, type ReadState } from "./read-only.ts";
import type { HardState } from "./snapshot.ts";
import { ProgressTracker } from "./tracker.ts";

/** A replica's role in its current term. Being a learner is part of the membership, not a role. */
export type RaftRole = "follower" | "pre-candidate" | "candidate" | "leader";

/**
 * State of one replica of a group. The functions in the files of this folder work on it.
 *
 *   from           to             when                                        function
 *   follower       pre-candidate  election timeout, with pre-vote             campaign
 *   follower       candidate      election timeout without pre-vote, transfer campaign
 *   pre-candidate  candidate      a quorum would grant                        stepCandidate
 *   pre-candidate  follower       a quorum would refuse                       stepCandidate
 *   candidate      leader         a quorum granted                            stepCandidate
 *   candidate      follower       a quorum refused                            stepCandidate
 *   candidates     follower       a leader of the same term speaks            stepCandidate
 *   leader         follower       no quorum heard from, or removed            stepLeader,
 *                                                                             switchConfiguration
 *   any            follower       a message with a higher term                step
 *
 *   R1  the term never decreases, and at most one vote is given in a term
 *   R2  a leader never truncates its own log, and commits by counting only entries of its term
 *   R3  messages that claim durability wait in `heldMessages` until the caller wrote everything
 *       that came before them
 */
export class Raft {
  readonly id: number;
  readonly settings: RaftSettings;
  readonly log: RaftLog;
  readonly tracker: ProgressTracker;
  readonly logSink: RaftLogger | undefined;

  term = 0;
  /** Id voted for in `term`; 0 for none. */
  vote: number = NO_NODE;
  role: RaftRole = "follower";
  leaderId: number = NO_NODE;

  /** Ticks since the last message from a leader. On a leader, ticks since the last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  randomizedElectionTicks = 0;

  /** Target of a leadership transfer in progress; 0 for none. */
  transferTarget: number = NO_NODE;
  /** A leader accepts no membership change while the applied index is below this index. */
  pendingConfIndex = 0;
  /**
   * The number of proposals since the leader's last tick. `isBusy` is true if the previous tick had
   * at least `busyProposals`.
   */
  proposalsInTick = 0;
  isBusy = false;
  /** Estimate of the payload bytes in the uncommitted tail of a leader. */
  uncommittedBytes = 0;

  readonly readOnly = new ReadOnlyQueue();
  /** Read requests that arrived before this leader's first commit. */
  postponedReads: Message[] = [];
  readStates: ReadState[] = [];

  /** Outgoing messages that may be sent immediately. */
  messages: Message[] = [];
  /**
   * Messages that may be sent, or delivered to this replica, only once earlier writes are durable.
   */
  heldMessages: Message[] = [];

  constructor(settings: RaftSettings) {
    this.id = settings.id;
    this.settings = settings;
    this.logSink = settings.logSink;
    this.log = new RaftLog(settings);
    this.tracker = new ProgressTracker(settings);
  }

  /** Restores the term, vote and commit index that were persisted before a restart. */
  loadHardState(state: HardState): void {
    if (state.term === 0 && state.vote === NO_NODE && state.commit === 0) return;
    assert(state.commit >= this.log.committed, "the persisted commit is not below the log");
    assert(state.commit <= this.log.lastIndex(), "the persisted commit is in the log");
    this.log.committed = state.commit;
    this.term = state.term;
    this.vote = state.vote;
  }

  /**
   * Queues a message, filling in sender and term. Responses that vouch for data on disk are held
   * until it is durable.
   */
  send(message: MessageDraft): void {
    if (message.from === NO_NODE) message.from = this.id;
    switch (message.type) {
      case "vote":
      case "vote-response":
      case "pre-vote":
      case "pre-vote-response":
        // The caller sets the term of vote messages, since it can differ from the sender's term, as
        // in a pre-vote.
        assert(message.term !== 0, "an election message carries a term");
        break;
      case "propose":
      case "read-index":
        // Forwarded requests carry no term, so that the leader treats them like local requests.
        assert(message.term === 0, "a forwarded request carries no term");
        break;
      default:
        assert(message.term === 0, "the term of a message is set when it is sent");
        message.term = this.term;
    }
    if (isHeldUntilDurable(message.type)) {
      this.heldMessages.push(message);
    } else {
      assert(message.to !== this.id, "a replica only sends itself what waits for durability");
      this.messages.push(message);
    }
  }

  becomeFollower(term: number, leaderId: number): void {
    this.reset(term);
    this.leaderId = leaderId;
    this.role = "follower";
    this.logSink?.info(`${hexId(this.id)} became follower at term ${this.term}`);
  }

  becomeCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    this.reset(this.term + 1);
    this.vote = this.id;
    this.role = "candidate";
    this.logSink?.info(`${hexId(this.id)} became candidate at term ${this.term}`);
  }

  /**
   * Unlike the other role changes, this keeps the term, vote and timers, since a pre-vote changes
   * no state.
   */
  becomePreCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    this.tracker.resetVotes();
    this.leaderId = NO_NODE;
    this.role = "pre-candidate";
    this.logSink?.info(`${hexId(this.id)} became pre-candidate at term ${this.term}`);
  }

  /**
   * Clears the state that belongs to one term or role. The vote is kept unless the term changes.
   */
  reset(term: number): void {
    assert(term >= this.term, "the term never decreases");
    if (this.term !== term) {
      this.term = term;
      this.vote = NO_NODE;
    }
    this.leaderId = NO_NODE;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.drawElectionTimeout();
    this.transferTarget = NO_NODE;
    this.tracker.resetVotes();
    const last = this.log.lastIndex();
    for (const peer of this.tracker.peers) {
      peer.reset(last + 1);
      if (peer.id === this.id) peer.match = last;
    }
    this.pendingConfIndex = 0;
    this.proposalsInTick = 0;
    this.isBusy = false;
    this.uncommittedBytes = 0;
    this.readOnly.reset();
    this.postponedReads = [];
  }

  drawElectionTimeout(): void {
    const { electionTicks, random } = this.settings;
    this.randomizedElectionTicks = electionTicks + random.nextBelow(electionTicks);
  }

  /** True if this replica may become leader: a voter whose log is not about to be replaced. */
  isPromotable(): boolean {
    const own = this.tracker.progressOf(this.id);
    return own !== undefined && !own.isLearner && this.log.unstable.snapshot === undefined;
  }

  /**
   * True once an entry of the current term is committed, so that a leader's commit index is up to
   * date.
   */
  hasCommittedInTerm(): boolean {
    return this.log.termOrZero(this.log.committed) === this.term;
  }

  /**
   * Counts entries against the limit on uncommitted bytes. Returns false if they would exceed it.
   */
  reserveUncommitted(entries: readonly Entry[]): boolean {
    if (this.settings.uncommittedBytesMax === Number.POSITIVE_INFINITY) return true;
    const bytes = payloadSizeOf(entries);
    const total = this.uncommittedBytes + bytes;
    // Always accept entries when nothing is uncommitted, or an oversized entry could never be
    // proposed. Always accept empty entries too, so that a new leader's first entry and the end of
    // a joint state are never refused.
    const isOver = total > this.settings.uncommittedBytesMax;
    if (isOver && this.uncommittedBytes > 0 && bytes > 0) return false;
    this.uncommittedBytes = total;
    return true;
  }

  releaseUncommitted(entries: readonly Entry[]): void {
    if (this.uncommittedBytes === 0) return;
    this.uncommittedBytes = Math.max(0, this.uncommittedBytes - payloadSizeOf(entries));
  }

  hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  confState(): ReturnType<typeof toConfState> {
    return toConfState(this.tracker.configuration);
  }
}

/** Formats an id as hexadecimal, for log lines. */
export function hexId(id: number): string {
  return id.toString(16);
}
