import { assert, assertPresent } from "#base/assert";
import type { Logger } from "#base/logger";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfChange,
  decodeConfChange,
  type Entry,
  type Message,
  type RawNode,
  type Ready,
  type Snapshot,
} from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import { AppendTracker } from "./append-tracker.ts";
import { Applier } from "./applier.ts";
import { LogCompactor } from "./compaction.ts";
import { createRaftCore } from "./core.ts";
import { GroupMembers } from "./group-members.ts";
import { LeaderLossCampaigner } from "./leader-loss.ts";
import { LeadershipAnnouncer } from "./leadership.ts";
import type {
  CommittedPage,
  CompactionReason,
  PartitionLog,
  ProposeResult,
} from "./partition-log.ts";
import { ProposalQueue } from "./proposal-queue.ts";
import { Quiescence } from "./quiescence.ts";
import { ElectionMetricsRecorder, recordApplyMetrics } from "./raft-metrics.ts";
import { readCommittedPage } from "./read-committed.ts";
import { notLeaderError, ReadWaiters } from "./read-waiters.ts";
import { evictCachedEntries, evictExcessEntries } from "./release-entries.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { coreStatusOf, type ReplicaStatus } from "./replica-status.ts";
import type { RunningReplicaParts } from "./running-parts.ts";
import { SnapshotExchange } from "./snapshot-exchange.ts";
import { snapshotRefusedError } from "./snapshot-staging.ts";
import { restoreStagedSnapshot, splitSnapshotResponses } from "./snapshot-takeover.ts";
import type { StateMachine } from "./state-machine.ts";

/**
 * One replica of a group: connects the pure Raft core with log, transport and state machine.
 *
 * `collect` carries out the core's output: appends go to the shared log, messages that do not
 * depend on the disk are sent immediately, and committed entries (durable by then) are applied.
 * `finishAppends` notifies the core of durable appends. An exception stops only this replica.
 */
export class Replica implements PartitionLog {
  readonly group: number;
  readonly replicaId: number;
  readonly log: GroupLog;
  /** True while the replica is in its host's list of scheduled replicas. */
  isScheduled = false;
  readonly #host: ReplicaHost;
  readonly #logger: Logger;
  readonly #reads: ReadWaiters;
  readonly #members: GroupMembers;
  readonly #proposals: ProposalQueue;
  readonly #appends: AppendTracker;
  readonly #quiescence: Quiescence;
  readonly #compaction: LogCompactor;
  readonly #leaderLoss: LeaderLossCampaigner;
  readonly #elections: ElectionMetricsRecorder;
  #machine: StateMachine | undefined;
  #parts: RunningReplicaParts | undefined;
  /** The Raft core: the same object as `#parts.node`, kept here for faster access. */
  #node: RawNode | undefined;
  /** Set while the replica restores a received snapshot, before it starts its Raft core. */
  #recovering: Promise<void> | undefined;
  #isStopped = false;
  #failure: Error | undefined;
  #lastSequence = 0;

  constructor(host: ReplicaHost, log: GroupLog, replicaId: number) {
    this.#host = host;
    this.group = log.group;
    this.replicaId = replicaId;
    this.log = log;
    this.#logger = host.logger.child({ group: log.group });
    this.#reads = new ReadWaiters(host.random.nextBytes(8));
    this.#appends = new AppendTracker(host, this);
    this.#members = new GroupMembers(host, log.group, replicaId);
    this.#proposals = new ProposalQueue(host, () =>
      this.#guard(() => this.#machine?.onCapacity?.()),
    );
    this.#leaderLoss = new LeaderLossCampaigner(host, this, this.#members);
    this.#elections = new ElectionMetricsRecorder(host.metrics, log.group);
    this.#quiescence = new Quiescence({
      quietTicks: host.limits.quietTicks,
      livePeers: () => this.#members.livePeers(),
      send: (message) => this.#send(message),
      onWake: () => host.schedule(this),
    });
    const group = { log, members: this.#members, node: () => this.#node };
    this.#compaction = new LogCompactor(host, group);
  }

  get partitionId(): number {
    return this.group - 1;
  }

  get isLeader(): boolean {
    return this.#parts?.leadership.isLeader === true;
  }

  get term(): number {
    return this.#node?.term ?? 0;
  }

  get leaderNode(): number | undefined {
    const leaderId = this.#node?.leaderId ?? 0;
    return leaderId === 0 ? undefined : this.nodeOf(leaderId);
  }

  get appliedIndex(): number {
    return this.#parts?.applier.appliedIndex ?? this.#machine?.appliedIndex ?? 0;
  }

  /** True once this replica has stopped. It stays stopped until the process restarts. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** True if the replica needs no ticks: it is a sole leader, in an idle group, or not a voter. */
  get isQuiescent(): boolean {
    const { node, applier } = this.#parts ?? {};
    if (this.#isStopped || node === undefined || applier === undefined) return true;
    if (!this.#reads.isEmpty || !this.#proposals.isEmpty || applier.isWaiting) return false;
    if (this.#quiescence.isResting) return true;
    // A non-voter still needs ticks while it honours a leader's lease, so that the lease expires.
    if (!this.#members.isVoter) return node.role === "follower" && !node.isInLease;
    return this.#members.peers.length === 0 && node.role === "leader";
  }

  /** Returns the node that holds a member. */
  nodeOf(replicaId: number): number | undefined {
    return this.#members.nodeOf(replicaId);
  }

  /** Exchanges snapshots with other replicas; `undefined` while the replica does not run. */
  get snapshots(): SnapshotExchange | undefined {
    return this.#isStopped ? undefined : this.#parts?.snapshots;
  }

  status(): ReplicaStatus {
    return {
      ...coreStatusOf(this.log, this.#node),
      group: this.group,
      replicaId: this.replicaId,
      leaderNode: this.leaderNode,
      applied: this.appliedIndex,
      confState: this.log.confStateAt(this.appliedIndex),
      isQuiescent: this.isQuiescent,
      isRestoring: this.#recovering !== undefined || this.#parts?.applier.isRestoring === true,
      isStopped: this.#isStopped,
      failure: this.#failure,
    };
  }

  /**
   * Starts taking part in the group. A sole voter elects itself immediately. A received snapshot
   * that the previous process had not restored yet is restored first.
   */
  start(machine: StateMachine): void {
    assert(this.#machine === undefined, "a replica starts once");
    this.#machine = machine;
    const { staging } = this.#host;
    const { index } = this.log.compacted;
    const staged = machine.appliedIndex < index ? staging.find(this.group, index) : undefined;
    void staging.removeAll(this.group, staged?.index);
    if (staged === undefined) {
      this.#startCore(machine);
      return;
    }
    this.#logger.info("Installing a previously received snapshot", { index });
    this.#recovering = this.#takeOver(machine, index).then(
      () => {
        this.#recovering = undefined;
        this.#guard(() => this.#startCore(machine));
      },
      (error: unknown) => this.fail(error),
    );
  }

  propose(data: Uint8Array): ProposeResult {
    if (this.#parts?.leadership.isLeader !== true) {
      this.#host.metrics.proposals.notLeader.add();
      return "not-leader";
    }
    const result = this.#proposals.push(data);
    if (result === "accepted" && !this.isScheduled) this.#host.scheduleBatched(this);
    return result;
  }

  hasCapacity(bytes: number): boolean {
    return !this.isLeader || this.#proposals.hasCapacity(bytes);
  }

  get awaitsCapacity(): boolean {
    return this.#proposals.awaitsCapacity;
  }

  /**
   * Proposes a membership change. Check the membership for the outcome: a change that is not
   * possible now, for instance during another change, is accepted but has no effect.
   */
  proposeConfChange(change: ConfChange): ProposeResult {
    const node = this.#node;
    if (node === undefined || !this.isLeader) return "not-leader";
    if (!this.#host.isAccepting) return "overloaded";
    this.#quiescence.wake(node);
    const outcome = node.proposeConfChange(change);
    this.#host.schedule(this);
    return outcome === "accepted" ? "accepted" : "overloaded";
  }

  readIndex(): Promise<number> {
    const node = this.#node;
    if (node === undefined || this.#isStopped || node.leaderId === 0) {
      return Promise.reject(notLeaderError(this.group));
    }
    this.#host.metrics.reads.add();
    this.#host.schedule(this);
    return this.#reads.add();
  }

  read(after: number, upTo: number): CommittedPage | undefined {
    return readCommittedPage(this.log, after, upTo);
  }

  transferLeadership(nodeId: number): void {
    const node = this.#node;
    const target = this.#members.on(nodeId) ?? this.#host.replicaOn(this.group, nodeId);
    if (node === undefined || target === undefined || target === this.replicaId) return;
    this.#quiescence.wake(node);
    node.transferLeader(target);
    this.#host.schedule(this);
  }

  compact(index: number, reason: CompactionReason = "request"): void {
    if (!this.#compaction.flushed(Math.min(index, this.appliedIndex), reason)) return;
    this.#host.metrics.logTruncations.add();
    this.#host.schedule(this);
  }

  appendedBytesSinceCompaction(): number {
    return this.#compaction.pendingBytes;
  }

  tick(): void {
    this.#guard(() => {
      if (this.#parts === undefined) return;
      const { node, applier, snapshots } = this.#parts;
      // A quiescent group is ticked only for pending requests, so do not advance its Raft timeouts.
      if (!this.#quiescence.isResting) this.#leaderLoss.tick(node);
      applier.tick();
      snapshots.tick();
      this.#reads.tick(2 * this.#host.limits.electionTicks, () => notLeaderError(this.group));
      evictCachedEntries(this.log, applier.appliedIndex, { members: this.#members, node });
      if (this.#compaction.isHolding) this.#compaction.cut();
      if (node.role === "leader") {
        this.#quiescence.tickLeader(node, !this.#proposals.isEmpty || !this.#reads.isEmpty);
      }
      this.#host.schedule(this);
    });
  }

  /** Handles a message from another replica, which was sent by node `fromNode`. */
  step(message: Message, fromNode?: number): void {
    if (message.to !== this.replicaId) return;
    this.#guard(() => {
      const node = this.#node;
      if (node === undefined) return;
      if (fromNode !== undefined) this.#members.learn(message, fromNode);
      const isVoteRequest = message.type === "pre-vote" || message.type === "vote";
      // In a quiescent group, a non-member that requests a vote has been removed, so ignore it.
      const isStranger = isVoteRequest && !this.#members.peers.includes(message.from);
      if (isStranger && this.#quiescence.isResting) return;
      // If the known leader requests a vote, it has restarted and no longer leads.
      if (isVoteRequest && message.from === node.leaderId) node.forgetLeader();
      if (!this.#quiescence.step(node, message)) node.step(message);
      this.#host.schedule(this);
    });
  }

  /** Starts an election. It has no effect if a majority is still in contact with a leader. */
  campaign(): void {
    this.#guardAndSchedule(() => this.#node?.campaign());
  }

  /** Wakes the group when a member's node comes up, and campaigns soon if it has no leader. */
  peerUp(nodeId: number): void {
    const node = this.#members.on(nodeId) === undefined ? undefined : this.#node;
    if (node !== undefined) this.#quiescence.wake(node);
    if (node?.leaderId === 0) this.#leaderLoss.start(node, this.#members.confState, 0);
  }

  /** Wakes the group when a member's node goes down, and campaigns soon if that member led. */
  peerDown(nodeId: number): void {
    this.#guard(() => {
      const node = this.#node;
      const peerId = this.#members.on(nodeId);
      if (node === undefined || peerId === undefined) return;
      this.#members.noteDown(peerId);
      this.#quiescence.wake(node);
      if (node.role === "leader") node.reportUnreachable(peerId);
      else if (node.leaderId === peerId) {
        // Campaigning is safe: replicas that still reach the leader reject the pre-vote.
        node.forgetLeader();
        this.#leaderLoss.start(node, this.#members.confState, peerId);
      }
      this.#host.schedule(this);
    });
  }

  /** True if the next queued proposal exceeds `messageBytesMax`, and so waits for its own write. */
  get holdsHuge(): boolean {
    return this.#proposals.isHugeNext;
  }

  /** Carries out the Raft core's output. If the log batch is full, it only sends messages. */
  collect(hasLogCapacity: boolean, takesHuge = false): void {
    this.#guard(() => {
      const parts = this.#parts;
      if (parts === undefined) return;
      const { node } = parts;
      if (!hasLogCapacity) {
        for (const message of node.takeMessages()) this.#sendOut(node, message);
        return;
      }
      this.#startReads(node);
      if (takesHuge || !this.holdsHuge) this.#proposeCollected(node);
      while (!this.#isStopped && node.hasReady()) this.#carryOut(parts, node.ready());
    });
  }

  /** Notifies the core that all appends up to batch `sequence` are durable. */
  finishAppends(sequence: number): void {
    this.#appends.release(sequence);
    this.#guardAndSchedule(() => {
      for (const { responses, snapshot } of this.#appends.take(sequence)) {
        if (snapshot === undefined) this.#deliver(responses);
        else this.#install(responses, snapshot);
      }
    });
  }

  /** Reports to the core whether the snapshot that it requested with `message` was sent. */
  reportSnapshot(message: Message, isSent: boolean): void {
    this.#guardAndSchedule(() => this.snapshots?.report(message, isSent));
  }

  /** @throws ClusterError `SNAPSHOT_REFUSED`, or the error of `chunks` or of the disk */
  async receiveSnapshot(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.snapshots === undefined)
      throw snapshotRefusedError(this.group, "the replica does not run");
    await this.snapshots.receive(message, chunks);
  }

  /**
   * Stops this replica: pending reads fail, and nothing more is proposed or applied. Resolves when
   * the state machine has finished the work in progress.
   */
  async stop(): Promise<void> {
    this.#end();
    this.#appends.abandon();
    await this.#recovering;
    await this.#parts?.applier.stop();
  }

  /**
   * Removes this replica and its log for good: neither it nor an older replica of the group can be
   * added here again. Resolves when that is durable; the caller then deletes the state.
   */
  async destroy(): Promise<void> {
    await this.stop();
    const { store, staging } = this.#host;
    const sequence = store.destroyReplica(this.group, this.replicaId);
    this.#host.metrics.replicasDestroyed.add();
    this.#host.removeReplica(this);
    await this.#appends.whenDurable(sequence);
    await staging.removeAll(this.group);
  }

  #startCore(machine: StateMachine): void {
    const { replicaId } = this;
    const node = createRaftCore(this.#host, this.log, { replicaId, applied: machine.appliedIndex });
    const parts = { replica: this, node, machine, staging: this.#host.staging };
    const snapshots = new SnapshotExchange(parts, this.#host.limits.electionTicks);
    this.#node = node;
    this.#parts = {
      node,
      applier: this.#createApplier(machine),
      leadership: new LeadershipAnnouncer(machine),
      snapshots,
    };
    this.log.snapshotProvider = () => snapshots.offer();
    this.#members.set(node.confState());
    if (this.#members.peers.length === 0) node.campaign();
    // A new group has no leader, so campaign without waiting for the election timeout.
    else if (node.term === 0) this.#leaderLoss.start(node, this.#members.confState, 0);
    this.#host.schedule(this);
  }

  #createApplier(machine: StateMachine): Applier {
    return new Applier(machine, {
      applyChange: (entry) => this.#applyConfChange(entry),
      findWhole: (index) => this.#proposals.takeWhole(index),
      finishApply: (message) => this.#finishApply(message),
      onPause: () => this.#announce(),
      resume: (run) => this.#guardAndSchedule(run),
      defer: (run) => this.#host.defer(run),
      fail: (error) => this.fail(error),
      nowMs: () => this.#host.nowMs(),
      onApplied: (count, committedMs, startMs) =>
        recordApplyMetrics(this.#host, { isLeader: this.isLeader, count, committedMs, startMs }),
    });
  }

  #startReads(node: RawNode): void {
    const context = this.#reads.startRound();
    if (context === undefined) return;
    this.#quiescence.wake(node);
    node.readIndex(context);
  }

  #proposeCollected(node: RawNode): void {
    if (this.#proposals.isEmpty) return;
    this.#quiescence.wake(node);
    if (this.#proposals.proposeTo(node)) {
      // Propose the rest of the queue after other groups have added their entries to this batch.
      if (!this.#proposals.isEmpty) this.#host.schedule(this);
      return;
    }
    // The Raft core refused the proposals. A leader keeps them: its leadership transfer either
    // succeeds, or is aborted after one election timeout and the proposals then go through.
    if (node.role !== "leader") this.#proposals.drop();
  }

  #carryOut({ node, applier, leadership }: RunningReplicaParts, ready: Ready): void {
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.#append(message);
      else if (message.to === APPLY_THREAD) {
        this.#proposals.committed(message.entries.at(-1)?.index ?? 0);
        applier.push(message);
      } else this.#sendOut(node, message);
    }
    const mayHaveChanged = ready.softState !== undefined || ready.hardState !== undefined;
    if (mayHaveChanged) this.#elections.note(node);
    if (ready.softState !== undefined) this.#leaderLoss.note(node);
    if (mayHaveChanged && leadership.note(node)) this.#proposals.drop();
    if (mayHaveChanged && node.leaderId === 0)
      this.#reads.rejectAll(() => notLeaderError(this.group));
    for (const { context, index } of ready.readStates) this.#reads.confirm(context, index);
    this.#reads.release(applier.appliedIndex);
    const isFollowing = node.role === "follower" && ready.softState === undefined;
    applier.proceed(isFollowing && this.#reads.isEmpty);
  }

  #sendOut(node: RawNode, message: Message): void {
    if (message.type === "snapshot") this.#host.sendSnapshot(this, message);
    else this.#send(this.#quiescence.outgoing(node, message));
  }

  #append(message: Message): void {
    const { store } = this.#host;
    const { term, vote, commit, entries, responses, snapshot } = message;
    const hardState = term === 0 ? undefined : { term, vote, commit };
    if (snapshot !== undefined) {
      this.#lastSequence = store.reset(this.log, snapshot, snapshot.confState);
      this.#members.set(snapshot.confState);
    }
    const sequence = store.append(this.log, entries, hardState);
    if (entries.length > 0) this.#host.metrics.entriesStored.add(entries.length);
    // Hold the Raft responses until this group's earlier appends are durable too.
    this.#lastSequence = Math.max(this.#lastSequence, sequence);
    if (responses.length === 0) return;
    if (this.#lastSequence <= store.durableSequence) {
      this.#deliver(responses);
      return;
    }
    this.#appends.push({ sequence: this.#lastSequence, responses, snapshot });
  }

  /**
   * Delivers the Raft responses to a received snapshot once it is durable, and queues its restore.
   * The Raft core is told only after the restore, and does not campaign before then.
   */
  #install(responses: readonly Message[], snapshot: Snapshot): void {
    const { index } = snapshot;
    const { written, installed } = splitSnapshotResponses(responses);
    this.#deliver(written);
    this.#parts?.applier.pushRestore({
      index,
      run: () => this.#takeOver(assertPresent(this.#machine, "a replica has a machine"), index),
      finish: () => {
        this.#node?.step(installed);
        this.#parts?.snapshots.noteApplied(index);
        this.#reads.release(index);
      },
    });
  }

  async #takeOver(machine: StateMachine, index: number): Promise<void> {
    await restoreStagedSnapshot(this.#host.staging, machine, { group: this.group, index });
    this.#logger.info("Installed a snapshot", { index });
  }

  #deliver(responses: readonly Message[]): void {
    for (const response of responses) {
      if (response.to === this.replicaId) this.#node?.step(response);
      else this.#send(response);
    }
  }

  #send(message: Message): void {
    const nodeId = this.nodeOf(message.to);
    if (nodeId !== undefined) this.#host.send(nodeId, this.group, message);
  }

  #finishApply(message: Message): void {
    const { appliedIndex } = this;
    this.#proposals.applied(message.entries);
    this.#deliver(message.responses);
    evictExcessEntries(this.log, appliedIndex, { members: this.#members, node: this.#node });
    this.#reads.release(appliedIndex);
    this.#parts?.snapshots.noteApplied(appliedIndex);
  }

  async #applyConfChange(entry: Entry): Promise<void> {
    const node = assertPresent(this.#node, "a started replica has a core");
    // Skip this change: the snapshot that is being restored already includes it.
    if (entry.index <= node.pendingSnapshotIndex) return;
    const change = assertPresent(decodeConfChange(entry), "a committed change can be decoded");
    if (node.role === "leader" && this.#members.endsOwnVote(change)) await this.#spreadCommit();
    if (this.#isStopped) return;
    const confState = node.applyConfChange(change);
    this.#host.metrics.confChanges.add();
    this.#members.set(confState);
    const sequence = this.#host.store.saveConfiguration(this.log, entry.index, confState);
    this.#host.schedule(this);
    await this.#appends.whenDurable(sequence);
  }

  /**
   * Waits until a quorum knows the commit index, before a leader applies its own removal or
   * demotion. Otherwise, in a group of two, one replica could wait forever for the other's vote.
   */
  async #spreadCommit(): Promise<void> {
    const confirmed = this.#reads.addConfirmation();
    this.#host.schedule(this);
    await confirmed.catch(() => undefined);
  }

  /** Notifies the state machine of leadership changes, between batches unless the disk hangs. */
  #announce(): void {
    const parts = this.#parts;
    if (parts === undefined || this.#isStopped) return;
    if (parts.applier.isBusy && !(this.#host.isStalled && parts.node.role !== "leader")) return;
    // Check again: the role or term may have changed since the last `Ready` was processed.
    if (parts.leadership.note(parts.node)) this.#proposals.drop();
    parts.leadership.announce(parts.applier.appliedIndex, parts.node.term, this.leaderNode);
  }

  #end(): void {
    this.#isStopped = true;
    this.#leaderLoss.cancel();
    this.log.snapshotProvider = undefined;
    this.#parts?.leadership.suspend();
    this.#parts?.snapshots.stop();
    this.#proposals.drop();
    this.#reads.rejectAll(() => notLeaderError(this.group));
  }

  #guard(run: () => void): void {
    if (this.#isStopped) return;
    try {
      run();
    } catch (error) {
      this.fail(error);
    }
  }

  #guardAndSchedule(run: () => void): void {
    this.#guard(run);
    if (!this.#isStopped) this.#host.schedule(this);
  }

  fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#failure = error instanceof Error ? error : new Error(String(error));
    this.#host.metrics.onFailed(this.group);
    this.#logger.error("Raft group failed and is stopped until this node restarts", { error });
    this.#end();
    this.#parts?.applier.abandon();
    try {
      this.#parts?.leadership.end(this.term);
      this.#machine?.onFailure?.();
    } catch (secondError) {
      this.#logger.error("Could not notify the Raft group of its failure", { error: secondError });
    }
  }
}
