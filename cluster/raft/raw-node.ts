import { assert } from "#base/assert";
import { type ConfChange, confChangeEntryType, encodeConfChange } from "./conf-change.ts";
import { voterIds } from "./configuration.ts";
import { type Entry, NO_ENTRIES } from "./entry.ts";
import { type ProposalOutcome, type ProposedEntry, proposeEntries } from "./leader.ts";
import { createReadContextEntry } from "./leader-reads.ts";
import { applyConfChange, restoreMembership } from "./membership.ts";
import { isLocalMessageType, isResponseType } from "./message-kinds.ts";
import {
  createMessage,
  isStorageThread,
  type Message,
  type MessageDraft,
  NO_NODE,
} from "./messages.ts";
import { type RaftOptions, resolveRaftOptions } from "./options.ts";
import { isIdleLeader, restartTimers } from "./quiescence.ts";
import { hexId, Raft, type RaftRole } from "./raft.ts";
import type { ReadState } from "./read-only.ts";
import {
  createStorageAppend,
  createStorageApply,
  createStorageResponse,
  needsStorageAppend,
  needsStorageResponse,
  nextUnstableEntries,
  type Ready,
  type SoftState,
  type StorageWrite,
} from "./ready.ts";
import type { ConfState, HardState } from "./snapshot.ts";
import { type BasicRaftStatus, basicStatusOf, type RaftStatus, statusOf } from "./status.ts";
import { markEntriesApplied, step, tick } from "./step.ts";

/**
 * The outcome of stepping a message. "local-message" means that a peer sent a type that is only
 * valid locally, and "peer-not-found" that a response came from a non-member. Both are ignored.
 */
export type StepOutcome = ProposalOutcome | "local-message" | "peer-not-found";

const NO_MESSAGES: readonly Message[] = Object.freeze([]);
const NO_READ_STATES: readonly ReadState[] = Object.freeze([]);

/**
 * The interface of one Raft replica. Its owner feeds in ticks, messages and proposals, takes out a
 * `Ready`, processes it, and reports completion.
 *
 * All methods are synchronous and do no I/O. A thrown error leaves the state partly changed, so the
 * owner must stop the replica.
 */
export class RawNode {
  readonly #raft: Raft;
  readonly #isAsync: boolean;
  #lastLeaderId: number;
  #lastRole: RaftRole;
  #lastTerm: number;
  #lastVote: number;
  #lastCommit: number;
  /** True between `ready()` and `advance()`. */
  #isAwaitingAdvance = false;
  /**
   * Messages that this replica has addressed to itself, such as its own vote. `advance()` delivers
   * them before it marks entries as applied.
   */
  #ownMessages: Message[] = [];
  #appliedEntries: readonly Entry[] = NO_ENTRIES;

  /** Starts a replica from the state in its storage. */
  constructor(options: RaftOptions) {
    const settings = resolveRaftOptions(options);
    const raft = new Raft(settings);
    const { hardState, confState } = settings.storage.initialState();
    restoreMembership(raft, confState);
    raft.loadHardState(hardState);
    if (settings.applied > 0) raft.log.appliedTo(settings.applied, 0);
    raft.becomeFollower(raft.term, NO_NODE);
    const peers = voterIds(raft.tracker.configuration).map(hexId).join(",");
    raft.logSink?.info(
      `newRaft ${hexId(raft.id)} [peers: [${peers}], term: ${raft.term}, ` +
        `commit: ${raft.log.committed}, applied: ${raft.log.applied}, ` +
        `lastindex: ${raft.log.lastIndex()}, lastterm: ${raft.log.lastTerm()}]`,
    );
    this.#raft = raft;
    this.#isAsync = settings.asyncStorageWrites;
    this.#lastLeaderId = raft.leaderId;
    this.#lastRole = raft.role;
    this.#lastTerm = raft.term;
    this.#lastVote = raft.vote;
    this.#lastCommit = raft.log.committed;
  }

  get id(): number {
    return this.#raft.id;
  }

  get term(): number {
    return this.#raft.term;
  }

  get role(): RaftRole {
    return this.#raft.role;
  }

  /** The current leader's id, or 0 if no leader is known. */
  get leaderId(): number {
    return this.#raft.leaderId;
  }

  get commit(): number {
    return this.#raft.log.committed;
  }

  get applied(): number {
    return this.#raft.log.applied;
  }

  get lastIndex(): number {
    return this.#raft.log.lastIndex();
  }

  /** True once this replica leads and has committed an entry of its term, so it can serve reads. */
  get hasCommittedInTerm(): boolean {
    return this.#raft.role === "leader" && this.#raft.hasCommittedInTerm();
  }

  /** The index of a received snapshot that is not yet reported as installed, or 0. */
  get pendingSnapshotIndex(): number {
    return this.#raft.log.unstable.snapshot?.index ?? 0;
  }

  /**
   * True while vote requests are ignored, because a leader was active within the election timeout.
   */
  get isInLease(): boolean {
    const { leaderId, electionElapsed, settings } = this.#raft;
    return leaderId !== NO_NODE && electionElapsed < settings.electionTicks;
  }

  /** True if this replica leads and the group would do nothing but exchange heartbeats. */
  get isIdleLeader(): boolean {
    return isIdleLeader(this.#raft);
  }

  /** Restarts the election and heartbeat timers after a period in which `tick` was not called. */
  restartTimers(): void {
    restartTimers(this.#raft);
  }

  /** Advances logical time by one tick. */
  tick(): void {
    tick(this.#raft);
  }

  /** Starts an election as if the election timeout had expired. */
  campaign(): void {
    this.#stepLocal(createMessage("hup", this.#raft.id));
  }

  /** Handles a message from a peer, or a response from a storage thread. */
  step(message: Message): StepOutcome {
    const { type, from } = message;
    assert(Number.isSafeInteger(message.term), "the decoder rejects numbers out of range");
    assert(Number.isSafeInteger(message.index), "the decoder rejects numbers out of range");
    if (!isStorageThread(from)) {
      if (isLocalMessageType(type)) return "local-message";
      if (isResponseType(type) && this.#raft.tracker.progressOf(from) === undefined) {
        return "peer-not-found";
      }
    }
    return step(this.#raft, message);
  }

  /** Proposes one entry. The log keeps `data`, so the caller must not change it. */
  propose(data: Uint8Array): ProposalOutcome {
    return this.#propose([{ type: "normal", data }]);
  }

  /** Proposes several consecutive entries. Either all are accepted, or none. */
  proposeBatch(batch: readonly Uint8Array[]): ProposalOutcome {
    if (batch.length === 0) return "accepted";
    return this.#propose(batch.map((data) => ({ type: "normal", data })));
  }

  /**
   * Proposes one part of a large proposal. The remaining parts must follow, with no other proposal
   * in between.
   */
  proposePart(data: Uint8Array, isLast: boolean): ProposalOutcome {
    return this.#propose([{ type: isLast ? "last-part" : "part", data }]);
  }

  /**
   * Proposes a membership change.
   *
   * A change that is currently invalid is accepted too, but is replaced by an empty entry. Only the
   * committed entries show whether it took effect.
   */
  proposeConfChange(change: ConfChange): ProposalOutcome {
    return this.#propose([{ type: confChangeEntryType(change), data: encodeConfChange(change) }]);
  }

  /** Applies a committed membership change. Call it in log order. */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#raft, change);
  }

  hasReady(): boolean {
    const raft = this.#raft;
    const { log } = raft;
    return (
      raft.messages.length > 0 ||
      raft.heldMessages.length > 0 ||
      log.committed !== this.#lastCommit ||
      raft.term !== this.#lastTerm ||
      raft.vote !== this.#lastVote ||
      raft.role !== this.#lastRole ||
      raft.leaderId !== this.#lastLeaderId ||
      raft.readStates.length > 0 ||
      log.unstable.hasNextEntries() ||
      log.hasNextCommitted(!this.#isAsync) ||
      log.unstable.nextSnapshot() !== undefined
    );
  }

  /**
   * Returns the work that has accumulated since the last call. `Ready` describes how to process it.
   */
  ready(): Ready {
    assert(!this.#isAwaitingAdvance, "advance() is called before the next ready()");
    const raft = this.#raft;
    const entries = nextUnstableEntries(raft);
    const committedEntries = raft.log.nextCommitted(!this.#isAsync);
    const softState = this.#takeSoftState();
    const mustSync =
      entries.length !== 0 || raft.vote !== this.#lastVote || raft.term !== this.#lastTerm;
    const hardState = this.#takeHardState();
    const snapshot = raft.log.unstable.nextSnapshot();
    const messages = this.#isAsync
      ? this.#takeMessagesAsync({ entries, hardState, snapshot }, committedEntries)
      : this.#takeMessages({ entries, hardState, snapshot }, committedEntries);
    const readStates = raft.readStates.length === 0 ? NO_READ_STATES : raft.readStates;
    if (raft.readStates.length > 0) raft.readStates = [];
    raft.log.unstable.acceptInProgress();
    raft.log.acceptApplying(committedEntries, !this.#isAsync);
    return {
      softState,
      hardState,
      readStates,
      entries,
      snapshot,
      committedEntries,
      messages,
      mustSync,
    };
  }

  /** Reports that the last `Ready` is durable and applied. Not used with `asyncStorageWrites`. */
  advance(_ready?: Ready): void {
    assert(!this.#isAsync, "storage messages are answered instead of calling advance()");
    assert(this.#isAwaitingAdvance, "advance() follows ready()");
    this.#isAwaitingAdvance = false;
    const messages = this.#ownMessages;
    const applied = this.#appliedEntries;
    if (messages.length > 0) {
      this.#ownMessages = [];
      for (const message of messages) step(this.#raft, message);
    }
    if (applied.length > 0) {
      this.#appliedEntries = NO_ENTRIES;
      markEntriesApplied(this.#raft, applied);
    }
  }

  /**
   * Requests an index from which reads are linearizable. The result is a `ReadState` with the same
   * context. A request may be lost silently when the leader changes, so retry after a timeout.
   */
  readIndex(context: Uint8Array): void {
    const message = createMessage("read-index", NO_NODE);
    message.entries = [createReadContextEntry(context)];
    step(this.#raft, message);
  }

  /** Requests a leadership transfer to another voter. Proposals are dropped during the transfer. */
  transferLeader(targetId: number): void {
    const message = createMessage("transfer-leader", NO_NODE);
    message.from = targetId;
    step(this.#raft, message);
  }

  /**
   * Makes a follower forget its leader, so that it can vote. Call it when another signal shows that
   * the leader is gone.
   */
  forgetLeader(): void {
    this.#stepLocal(createMessage("forget-leader", this.#raft.id));
  }

  /**
   * Marks a member as active because its node is responsive, even if the member has sent no
   * message.
   */
  reportActive(id: number): void {
    const peer = this.#raft.tracker.progressOf(id);
    if (peer !== undefined) peer.recentActive = true;
  }

  /** Reports that messages to a peer are being lost. */
  reportUnreachable(peerId: number): void {
    const message = createMessage("unreachable", this.#raft.id);
    message.from = peerId;
    step(this.#raft, message);
  }

  /** Reports, once per snapshot sent, whether the peer has received it. */
  reportSnapshot(peerId: number, ok: boolean): void {
    const message = createMessage("snapshot-status", this.#raft.id);
    message.from = peerId;
    message.reject = !ok;
    step(this.#raft, message);
  }

  basicStatus(): BasicRaftStatus {
    return basicStatusOf(this.#raft);
  }

  status(): RaftStatus {
    return statusOf(this.#raft);
  }

  /** Membership as of the last applied change. */
  confState(): ConfState {
    return this.#raft.confState();
  }

  /** Overrides the randomized election timeout until the next change of role. For tests only. */
  setRandomizedElectionTicks(ticks: number): void {
    this.#raft.randomizedElectionTicks = ticks;
  }

  #propose(proposed: readonly ProposedEntry[]): ProposalOutcome {
    const raft = this.#raft;
    if (raft.role === "leader") return proposeEntries(raft, proposed);
    const message = createMessage("propose", NO_NODE);
    message.from = raft.id;
    message.entries = proposed.map(({ type, data }) => ({ term: 0, index: 0, type, data }));
    return step(raft, message);
  }

  #stepLocal(message: MessageDraft): void {
    message.from = this.#raft.id;
    step(this.#raft, message);
  }

  #takeSoftState(): SoftState | undefined {
    const { leaderId, role } = this.#raft;
    if (leaderId === this.#lastLeaderId && role === this.#lastRole) return undefined;
    this.#lastLeaderId = leaderId;
    this.#lastRole = role;
    return { leaderId, role };
  }

  #takeHardState(): HardState | undefined {
    const { term, vote, log } = this.#raft;
    const commit = log.committed;
    if (commit === this.#lastCommit && term === this.#lastTerm && vote === this.#lastVote) {
      return undefined;
    }
    this.#lastTerm = term;
    this.#lastVote = vote;
    this.#lastCommit = commit;
    return { term, vote, commit };
  }

  /** Takes the messages to send. Messages to this replica itself are kept for `advance()`. */
  #takeMessages(write: StorageWrite, committedEntries: readonly Entry[]): readonly Message[] {
    const raft = this.#raft;
    const messages = this.#takeUnheldMessages();
    for (const message of raft.heldMessages) {
      if (message.to === raft.id) this.#ownMessages.push(message);
      else messages.push(message);
    }
    if (raft.heldMessages.length > 0) raft.heldMessages = [];
    if (needsStorageResponse(raft, write)) {
      this.#ownMessages.push(createStorageResponse(raft, write.snapshot));
    }
    this.#appliedEntries = committedEntries;
    this.#isAwaitingAdvance = true;
    return messages.length === 0 ? NO_MESSAGES : messages;
  }

  #takeMessagesAsync(write: StorageWrite, committedEntries: readonly Entry[]): readonly Message[] {
    const raft = this.#raft;
    const messages = this.#takeUnheldMessages();
    if (needsStorageAppend(raft, write)) {
      messages.push(createStorageAppend(raft, write));
      raft.heldMessages = [];
    }
    if (committedEntries.length > 0) messages.push(createStorageApply(raft, committedEntries));
    return messages.length === 0 ? NO_MESSAGES : messages;
  }

  /**
   * Takes the messages that do not depend on a disk write, without a call of `ready`, so that they
   * can be sent while storage is busy. Requires `asyncStorageWrites`.
   */
  takeMessages(): readonly Message[] {
    assert(this.#isAsync, "messages leave with their batch, after it is written");
    return this.#takeUnheldMessages();
  }

  #takeUnheldMessages(): Message[] {
    const { messages } = this.#raft;
    this.#raft.messages = [];
    return messages;
  }
}
