import { dirname, join } from "node:path";

import { assert, assertPresent } from "#base/assert";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { ConfState, Message, Snapshot } from "#raft";
import type {
  IncomingSnapshot,
  NodePeers,
  PeerChange,
  RaftTransport,
  SnapshotTransport,
} from "#transport";
import type { LogPosition } from "../log-store/log-batch.ts";
import { createLogDisk, type LogDisk } from "../log-store/log-disk.ts";
import { LogStore } from "../log-store/log-store.ts";
import { CapacityWaiters } from "./capacity-waiters.ts";
import { FitnessGate, type NodeFitness } from "./fitness-gate.ts";
import { forceSingleMemberGroup } from "./lone-member.ts";
import type { RaftMetrics } from "./raft-metrics.ts";
import { Replica } from "./replica.ts";
import type { ReplicaHost, ReplicaLimits } from "./replica-host.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { SnapshotStaging, snapshotRefusedError } from "./snapshot-staging.ts";

export interface ReplicaNodeLookup {
  nodeOf(group: number, replicaId: number): number | undefined;
  replicaOn(group: number, nodeId: number): number | undefined;
  /**
   * Whether a replica was removed from its group for good. The node then drops all messages from
   * it.
   */
  isGone?(group: number, replicaId: number): boolean;
}

export interface MultiRaftOptions {
  readonly logDirectory: string;
  readonly segmentBytes?: number;
  readonly disk?: LogDisk;
  /** Directory for received snapshots; default `snapshots` beside the log. */
  readonly snapshotDirectory?: string;
  /** Replaces the disk of received snapshots. */
  readonly snapshotDisk?: LogDisk;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Runs a function in the next turn of the event loop, after pending I/O has been handled. */
  readonly defer: (run: () => void) => void;
  readonly random: Random;
  readonly logger: Logger;
  readonly transport: RaftTransport;
  /** Transfers snapshots. A single node does not need it. */
  readonly snapshotTransport?: SnapshotTransport;
  /**
   * The failure detector. Without it, groups never quiesce, and only the election timeout detects a
   * lost leader.
   */
  readonly peers?: Pick<NodePeers, "isAlive" | "onPeerChange">;
  /** Without it, the node always counts as fit. */
  readonly fitness?: NodeFitness;
  readonly replicas: ReplicaNodeLookup;
  readonly limits?: Partial<ReplicaLimits>;
  readonly metrics: RaftMetrics;
  /**
   * Whether large proposals may be split into several log entries. False while some node may be
   * unable to read those; default true.
   */
  writesParts?(): boolean;
  /** Milliseconds per tick; default 100. */
  readonly tickMs?: number;
  /** Receives the size and duration of each write of the log, for metrics. */
  onLogWritten?(batch: { readonly bytes: number; readonly durationMs: number }): void;
  /** Called when the log's disk becomes full, and when it has space again. */
  onDiskFull?(isFull: boolean): void;
  onFatal(error: Error): void;
}

const TICK_MS = 100;
/** Once a batch has this many bytes, further groups wait for the next batch. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
const DEFAULT_LIMITS: ReplicaLimits = {
  pendingBytesMax: 32 * 1024 * 1024,
  nodePendingBytesMax: 128 * 1024 * 1024,
  pendingLargeBytesMax: 1024 * 1024,
  nodePendingLargeBytesMax: 4 * 1024 * 1024,
  applyingBytesMax: 4 * 1024 * 1024,
  messageBytesMax: 1024 * 1024,
  inflightBytesMax: 16 * 1024 * 1024,
  electionTicks: 8,
  heartbeatTicks: 2,
  quietTicks: 10,
  busyProposals: 3,
  keptTailBytes: 1024 * 1024,
  keptForFollowersBytesMax: 128 * 1024 * 1024,
  keptForDownNodesMs: 5 * 60_000,
  pinnedForDownNodesBytesMax: 512 * 1024 * 1024,
};

interface AwaitedAppend {
  readonly replica: Replica;
  readonly sequence: number;
}

interface AwaitedBeginning {
  readonly sequence: number;
  readonly resolve: () => void;
}

/**
 * Runs all Raft groups of one node over one shared log.
 *
 * It works in rounds. A round collects the output of every replica that has work, and writes all
 * their appends in one batch. Steps that depend on an append follow once it is durable. Proposals
 * accumulate during a write, and the next write starts when it completes. One timer ticks all
 * groups that are not idle.
 */
export class MultiRaft implements ReplicaHost {
  readonly random: Random;
  readonly logger: Logger;
  readonly limits: ReplicaLimits;
  readonly metrics: RaftMetrics;
  readonly capacityWaiters: CapacityWaiters;
  pendingBytes = 0;
  pendingLargeBytes = 0;
  proposedRecords = 0;
  proposedBytes = 0;
  appliedRecords = 0;
  appliedBytes = 0;
  /**
   * The number of Raft group ticks since the process started. `sentMessages` likewise counts the
   * messages to other nodes.
   */
  tickedGroups = 0;
  sentMessages = 0;
  readonly #options: MultiRaftOptions;
  readonly #replicas = new Map<number, Replica>();
  readonly #snapshotSender: SnapshotSender;
  readonly #staging: SnapshotStaging;
  readonly #gate: FitnessGate;
  #stopWatching: (() => void) | undefined;
  #store: LogStore | undefined;
  #scheduled: Replica[] = [];
  #awaited: AwaitedAppend[] = [];
  #beginnings: AwaitedBeginning[] = [];
  #isTurnDeferred = false;
  /**
   * True if an oversized proposal had to let small proposals go first, so the next log write takes
   * the oversized proposal.
   */
  #isHugeDue = false;
  #isCollecting = false;
  #isDiskFull = false;
  #isStopping = false;
  #isFailed = false;
  #hasUnsentMessages = false;
  #timer: ScheduledCall | undefined;

  private constructor(options: MultiRaftOptions) {
    this.#options = options;
    this.random = options.random;
    this.logger = options.logger;
    this.metrics = options.metrics;
    this.capacityWaiters = new CapacityWaiters(options.defer);
    const canRest = options.peers === undefined ? { quietTicks: 0 } : {};
    this.limits = { ...DEFAULT_LIMITS, ...options.limits, ...canRest };
    const electionMs = this.limits.electionTicks * (options.tickMs ?? TICK_MS);
    this.#gate = new FitnessGate(options.fitness, electionMs);
    const { snapshotDirectory, logDirectory, snapshotTransport, peers, logger } = options;
    this.#snapshotSender = new SnapshotSender({
      snapshotTransport,
      peers,
      logger,
      metrics: this.metrics,
    });
    const directory = snapshotDirectory ?? join(dirname(logDirectory), "snapshots");
    this.#staging = new SnapshotStaging(options.snapshotDisk ?? createLogDisk(directory), logger);
  }

  /**
   * Opens the log; groups are started one by one afterwards.
   *
   * @throws ClusterError `LOG_CORRUPTED`
   */
  static async open(options: MultiRaftOptions): Promise<MultiRaft> {
    const multiRaft = new MultiRaft(options);
    multiRaft.#staging.discardUnfinished();
    multiRaft.#store = await LogStore.open({
      directory: options.logDirectory,
      clock: options.clock,
      scheduler: options.scheduler,
      random: options.random,
      logger: options.logger,
      ...(options.segmentBytes === undefined ? {} : { segmentBytes: options.segmentBytes }),
      ...(options.disk === undefined ? {} : { disk: options.disk }),
      onWritten: (batch) => options.onLogWritten?.(batch),
      onDurable: (sequence) => multiRaft.#finishAppends(sequence),
      onDiskFull: (isFull) => {
        multiRaft.#isDiskFull = isFull;
        multiRaft.capacityWaiters.offer();
        options.onDiskFull?.(isFull);
      },
      onFatal: (error) => multiRaft.#fail(error),
    });
    const { transport, snapshotTransport, peers } = options;
    transport.onMessage((group, message, fromNode) => {
      if (!multiRaft.#gate.admits(message)) return;
      multiRaft.#receiverOf(group, message)?.step(message, fromNode);
    });
    snapshotTransport?.onSnapshot((snapshot) => multiRaft.#receiveSnapshot(snapshot));
    multiRaft.#stopWatching = peers?.onPeerChange((change) => multiRaft.#notePeer(change));
    return multiRaft;
  }

  get store(): LogStore {
    return assertPresent(this.#store, "the log is open before groups exist");
  }

  get isAccepting(): boolean {
    return !this.#isDiskFull && !this.#isStopping && !this.#isFailed;
  }

  get isDiskFull(): boolean {
    return this.#isDiskFull;
  }

  get isStalled(): boolean {
    return this.#gate.isStalled;
  }

  nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  get storageState(): "ready" | "disk-full" | "failed" {
    if (this.#isFailed) return "failed";
    return this.#isDiskFull ? "disk-full" : "ready";
  }

  /** All replicas of this node, by ascending group. */
  replicas(): Replica[] {
    return [...this.#replicas.values()].sort((left, right) => left.group - right.group);
  }

  replica(group: number): Replica | undefined {
    return this.#replicas.get(group);
  }

  /**
   * Adds a replica of a group, and creates its log if there is none.
   * @param bootstrap the group's first members, the same on each of their nodes; empty for a
   *   replica that joins later and learns the members from a snapshot
   * @throws ClusterError `REPLICA_DESTROYED` if this replica or a later one was destroyed here, or
   *   if the log belongs to another replica, which must be destroyed first
   */
  addReplica(group: number, replicaId: number, bootstrap: ConfState): Replica {
    assert(!this.#replicas.has(group), "a node holds one replica of a group");
    const { store } = this;
    if (replicaId <= store.destroyedReplica(group)) throw destroyed(group, replicaId);
    if (!store.has(group)) store.createGroup(group, bootstrap, replicaId);
    const log = store.group(group);
    if (log.replicaId === 0) store.nameReplica(log, replicaId);
    if (log.replicaId !== replicaId) throw destroyed(group, replicaId);
    const replica = new Replica(this, log, replicaId);
    this.#replicas.set(group, replica);
    return replica;
  }

  writesParts(): boolean {
    return this.#options.writesParts?.() ?? true;
  }

  removeReplica(replica: Replica): void {
    this.#replicas.delete(replica.group);
  }

  /**
   * Initializes a new group's log to continue after a snapshot that the state machine already
   * holds, as in a restore. Resolves when that is durable.
   */
  beginBehind(replica: Replica, { index, term }: LogPosition): Promise<void> {
    const { store } = this;
    const { log } = replica;
    store.reset(log, { index, term }, log.confStateAt(0));
    return this.#written(replica, store.append(log, [], { term, vote: 0, commit: index }));
  }

  /**
   * Makes the log of a replica that has not started continue after an image of committed state. The
   * later entries stay, unless the log contradicts the image. Resolves when that is durable.
   */
  continueBehind(replica: Replica, { index, term, confState }: Snapshot): Promise<void> {
    const { store } = this;
    const { log } = replica;
    if (log.term(index) === term) store.compact(log, index);
    else store.reset(log, { index, term }, confState);
    if (term > log.hardState.term) store.append(log, [], { term, vote: 0, commit: index });
    return this.#written(replica, store.saveConfiguration(log, index, confState));
  }

  /**
   * Makes `replica` the only member of its group, for an unsafe recovery. Call it before the
   * replica starts. Entries that only the other replicas have are lost. Resolves when the change is
   * durable.
   */
  leaveOthersBehind(replica: Replica, appliedIndex: number): Promise<void> {
    const { log, replicaId } = replica;
    const sequence = forceSingleMemberGroup(this.store, log, { replicaId, appliedIndex });
    return this.#written(replica, sequence);
  }

  schedule(replica: Replica): void {
    this.#add(replica);
    this.#deferTurn();
  }

  scheduleBatched(replica: Replica): void {
    this.#add(replica);
    if (!this.store.isWriting) this.#deferTurn();
  }

  awaitDurable(replica: Replica, sequence: number): void {
    this.#awaited.push({ replica, sequence });
  }

  send(nodeId: number, group: number, message: Message): void {
    if (message.type === "pre-vote" && !this.#gate.mayCampaign(group, this.nowMs())) return;
    this.sentMessages++;
    this.#hasUnsentMessages = true;
    this.#options.transport.send(nodeId, group, message);
  }

  sendSnapshot(replica: Replica, message: Message): void {
    this.#snapshotSender.push(replica, message);
  }

  get staging(): SnapshotStaging {
    return this.#staging;
  }

  after(delayMs: number, run: () => void): ScheduledCall {
    return this.#options.scheduler.after(delayMs, run);
  }

  defer(run: () => void): void {
    this.#options.defer(run);
  }

  isAlive(nodeId: number): boolean {
    return this.#options.peers?.isAlive(nodeId) === true;
  }

  nodeOf(group: number, replicaId: number): number | undefined {
    return this.#options.replicas.nodeOf(group, replicaId);
  }

  replicaOn(group: number, nodeId: number): number | undefined {
    return this.#options.replicas.replicaOn(group, nodeId);
  }

  /** Refuses further proposals, makes accepted ones durable, stops all groups, closes the log. */
  async close(): Promise<void> {
    this.#isStopping = true;
    this.#stopWatching?.();
    this.#timer?.cancel();
    this.#snapshotSender.stop();
    if (!this.#isFailed) {
      this.#runTurn();
      await this.store.close();
    }
    await Promise.all(this.replicas().map((replica) => replica.stop()));
  }

  /** Resolves when all outgoing snapshots are closed. Call it after closing the connections. */
  whenImagesClosed(): Promise<void> {
    return this.#snapshotSender.ended();
  }

  #add(replica: Replica): void {
    this.#timer ??= this.#startTimer();
    if (replica.isScheduled) return;
    replica.isScheduled = true;
    this.#scheduled.push(replica);
  }

  #deferTurn(): void {
    if (this.#isTurnDeferred || this.#isCollecting) return;
    this.#isTurnDeferred = true;
    this.#options.defer(() => {
      this.#isTurnDeferred = false;
      this.#runTurn();
    });
  }

  #runTurn(): void {
    if (this.#isFailed) return;
    this.#collect();
    this.store.flush();
    this.#sendMessages();
  }

  /** Flushes the messages of all groups together, once per round. */
  #sendMessages(): void {
    if (!this.#hasUnsentMessages) return;
    this.#hasUnsentMessages = false;
    this.#options.transport.flush?.();
  }

  /**
   * Collects the output of scheduled replicas until the batch is full. The remaining replicas wait
   * for the next batch, but their heartbeats are still sent, so that a slow disk does not cost a
   * leader its leadership. Huge proposals come last.
   */
  #collect(): void {
    this.#isCollecting = true;
    const huge: Replica[] = [];
    let next = 0;
    while (next < this.#scheduled.length && this.store.waitingBytes < BATCH_BYTES_MAX) {
      const replica = this.#scheduled[next++] as Replica;
      replica.isScheduled = false;
      replica.collect(true);
      if (!replica.holdsHuge || replica.isScheduled) continue;
      replica.isScheduled = true;
      huge.push(replica);
    }
    this.#collectHuge(huge);
    this.#scheduled = this.#scheduled.slice(next);
    if (huge.length > 0) this.#scheduled.push(...huge);
    for (const replica of this.#scheduled) replica.collect(false);
    this.#isCollecting = false;
  }

  /**
   * Adds the first waiting oversized proposal to the log write that is about to start. If small
   * records are already waiting, they are written first, and the proposal goes into the following
   * write.
   */
  #collectHuge(waiting: Replica[]): void {
    if (waiting.length === 0 || this.store.isWriting) return;
    if (this.store.hasWaiting && !this.#isHugeDue) {
      this.#isHugeDue = true;
      return;
    }
    this.#isHugeDue = false;
    const replica = waiting.shift() as Replica;
    replica.isScheduled = false;
    replica.collect(true, true);
  }

  #finishAppends(sequence: number): void {
    if (this.#isFailed) return;
    this.#isCollecting = true;
    const awaited = this.#awaited;
    let count = 0;
    while (count < awaited.length && (awaited[count] as AwaitedAppend).sequence <= sequence) {
      (awaited[count] as AwaitedAppend).replica.finishAppends(sequence);
      count++;
    }
    this.#awaited = awaited.slice(count);
    if (this.#beginnings.length > 0) this.#endBeginnings(sequence);
    if (count > 0) this.metrics.groupsPerWrite.observe(count);
    this.#collect();
    this.#sendMessages();
  }

  /**
   * Resolves when batch `sequence` is durable. Used for writes of a replica that has not started
   * yet.
   */
  #written(replica: Replica, sequence: number): Promise<void> {
    this.schedule(replica);
    return new Promise((resolve) => this.#beginnings.push({ sequence, resolve }));
  }

  #endBeginnings(sequence: number): void {
    const waiting = this.#beginnings;
    this.#beginnings = waiting.filter((beginning) => beginning.sequence > sequence);
    for (const beginning of waiting) if (beginning.sequence <= sequence) beginning.resolve();
  }

  /**
   * Starts a one-shot timer that ticks all groups that are not quiescent. The next timer starts
   * when a replica has work again.
   */
  #startTimer(): ScheduledCall {
    return this.#options.scheduler.after(this.#options.tickMs ?? TICK_MS, () => {
      this.#timer = undefined;
      if (this.#isStopping || this.#isFailed) return;
      for (const replica of this.#replicas.values()) {
        if (replica.isQuiescent) continue;
        this.tickedGroups++;
        replica.tick();
      }
    });
  }

  #receiverOf(group: number, { from }: Message): Replica | undefined {
    const isGone = this.#options.replicas.isGone?.(group, from) === true;
    return isGone ? undefined : this.#replicas.get(group);
  }

  async #receiveSnapshot({ group, message, fromNode, chunks }: IncomingSnapshot): Promise<void> {
    const replica = this.#receiverOf(group, message);
    if (replica === undefined || this.#isStopping) {
      throw new ClusterError("SNAPSHOT_REFUSED", `Group ${group} has no replica here`, {
        details: { group, fromNode },
      });
    }
    if (this.isStalled) throw snapshotRefusedError(group, "the disk of this node hangs");
    let isReceived = false;
    try {
      await replica.receiveSnapshot(message, chunks);
      isReceived = true;
    } finally {
      this.metrics.onSnapshot("received", isReceived);
    }
  }

  #notePeer({ nodeId, isAlive }: PeerChange): void {
    for (const replica of this.#replicas.values()) {
      if (isAlive) replica.peerUp(nodeId);
      else replica.peerDown(nodeId);
    }
  }

  #fail(error: Error): void {
    if (this.#isFailed) return;
    this.#isFailed = true;
    this.#timer?.cancel();
    for (const replica of this.#replicas.values()) void replica.stop();
    this.#options.onFatal(error);
  }
}

function destroyed(group: number, replicaId: number): ClusterError {
  return new ClusterError(
    "REPLICA_DESTROYED",
    `Replica ${replicaId} of group ${group} does not belong on this node any more`,
    { details: { group, replicaId } },
  );
}
