import { assert } from "#base/assert";
import { uncompressedLength } from "#base/compressed-header";
import type { Logger } from "#base/logger";
import type { CommittedEntry, LeadershipChange, PartitionLog, StateMachine } from "#cluster";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { payloadBytesOf } from "#core/records/command-kinds";
import {
  apply,
  type Command,
  type CommandOf,
  type CountedEnd,
  type DigestSlice,
  type Effect,
  type LogRecord,
} from "#core/state-machine/index";
import type {
  BackupCutPosition,
  PartitionImage,
  PartitionStore,
} from "#runtime/partition-store/index";
import type { LogTap } from "./backup/log-tap.ts";
import type { WaitingCaller } from "./caller.ts";
import type { PartitionReply, PartitionRequest } from "./client.ts";
import { DigestHistory } from "./digest/digest-history.ts";
import type { Digester, ReplicaDigest } from "./digest/digester.ts";
import type { FlushSchedule } from "./flush-schedule.ts";
import { CarriedAttempts } from "./leadership/carried-attempts.ts";
import { hasOtherHolders, type LeaderServices } from "./leadership/leader-services.ts";
import type { DeliveryCallbacks } from "./leadership/outbox-shuffle.ts";
import { PartitionLeader } from "./leadership/partition-leader.ts";
import { LARGE_PROPOSAL_BYTES } from "./leadership/proposal-backlog.ts";
import { proposalRefusalError } from "./leadership/refusals.ts";
import { preloadReferencedRows } from "./named-rows.ts";
import type { RecordTrace } from "./partition-tracer.ts";
import { prefetchRowsForCommands } from "./read-ahead.ts";

export interface ProcessorOptions {
  readonly log: PartitionLog;
  readonly store: PartitionStore;
  readonly images: PartitionImages;
  readonly digester: Digester;
  readonly flushes: FlushSchedule;
  readonly services: LeaderServices;
  readonly logger: Logger;
}

/** Takes and restores images (snapshots) of whole partitions. */
export interface PartitionImages {
  /** Takes an image of the applied state. */
  take(): Promise<PartitionImage>;
  /** Replaces all tables by an image, and opens them. */
  restore(
    store: PartitionStore,
    chunks: AsyncIterable<Uint8Array>,
    index: number,
  ): Promise<PartitionStore>;
}

/** A record that this node has proposed and not yet applied. */
interface Proposed {
  readonly data: Uint8Array;
  readonly record: LogRecord;
  readonly onApplied: (() => void) | undefined;
  /** Called when leadership ends before the record is applied: it may be lost. */
  readonly onLost: (() => void) | undefined;
}

interface Decoded {
  readonly index: number;
  readonly term: number;
  readonly record: LogRecord;
  /** Set while this node waits to see its own proposal applied. */
  proposed: Proposed | undefined;
}

interface BatchPosition {
  readonly from: number;
  /** Number of times that the log record at `from` has already had to load a missing row. */
  readonly loads: number;
  /** The last log index of the batch that is being applied, and the batch's size in bytes. */
  readonly end: { readonly lastIndex: number; readonly bytes: number };
}

/** Maximum number of tries to apply one record. Each try loads one more row that it needs. */
const LOADS_PER_RECORD_MAX = 100_000;
/** After a cache miss, the rows of this many records are read ahead together. */
const READ_AHEAD_RECORDS = 256;
/** A replica computes no digest for a `check-digest` record older than this. */
const DIGEST_AGE_MAX_MS = 120_000;
/**
 * A new leader that catches up makes no spans for records older than this: they were traced
 * already.
 */
const TRACED_AGE_MAX_MS = 15_000;
/** Time that another replica gets to take over leadership from a quarantined replica. */
const HAND_OVER_MS = 1_000;
const NO_RECORDS: readonly Decoded[] = [];

/**
 * One replica of a partition. It applies committed records to the store and, while it leads, passes
 * their effects to the `PartitionLeader`.
 *
 * Applying is synchronous and works on rows in memory. If a record needs a row that is not loaded,
 * the processor rolls the record back, loads the row and applies the record again.
 *
 * A record is durable in the log before it gets here, so its effects are dispatched as soon as it
 * is applied in memory. The store catches up with its next flush.
 */
export class PartitionProcessor implements StateMachine {
  readonly #options: ProcessorOptions;
  /** Digests of this replica's state at the log indexes where replicas are compared. */
  readonly digests = new DigestHistory<ReplicaDigest>();
  /** The attempts that have outlived a leadership of this replica. */
  readonly carried: CarriedAttempts;
  /** If set, receives every committed entry until this replica stops leading. */
  tap: LogTap | undefined;
  /** True while the log commits nothing and the replica refuses new calls. See `LogBacklog`. */
  isStuck = false;
  readonly #trace: RecordTrace | undefined;
  /** This leader's pending proposals, in commit order. */
  #proposed: Proposed[] = [];
  /** The records of the batch that waits for rows from the disk. */
  #loading: readonly Decoded[] = NO_RECORDS;
  #store: PartitionStore;
  #leader: PartitionLeader | undefined;
  #isClosed = false;
  #isQuarantined = false;
  #effects: Effect[] = [];
  readonly #ends: CountedEnd[] = [];
  #applied: (() => void)[] = [];

  constructor(options: ProcessorOptions) {
    this.#options = options;
    this.#store = options.store;
    this.carried = new CarriedAttempts(options.log.partitionId, options.services);
    this.#trace = options.services.tracer?.tracePartition();
  }

  get partitionId(): number {
    return this.#options.log.partitionId;
  }

  get log(): PartitionLog {
    return this.#options.log;
  }

  get store(): PartitionStore {
    return this.#store;
  }

  get appliedIndex(): number {
    return this.#store.appliedIndex;
  }

  get isLeader(): boolean {
    return this.#leader !== undefined;
  }

  /** Records that this leader has proposed and not applied yet. */
  get unappliedCount(): number {
    return this.#proposed.length;
  }

  /** True while a report of one of this replica's attempts is on its way into the log. */
  get hasUnappliedReports(): boolean {
    const isReport = ({ record }: Proposed) => record.command.kind === "attempt-event";
    if (this.#leader?.hasWaitingReports) return true;
    return this.carried.hasReports || this.#proposed.some(isReport);
  }

  /** True if this replica has diverged from the other replicas. See `quarantine`. */
  get isQuarantined(): boolean {
    return this.#isQuarantined;
  }

  applyBatch(entries: readonly CommittedEntry[], lastIndex: number): void | Promise<void> {
    const records = entries.map((entry) => this.#decode(entry));
    let bytes = 0;
    for (const { data } of entries) bytes += uncompressedLength(data);
    const start = { from: 0, loads: 0, end: { lastIndex, bytes } };
    this.tap?.push(entries);
    this.isStuck = false;
    const loading = preloadReferencedRows(records, this.#store);
    const applying =
      loading?.then(() => this.#applyFrom(records, start)) ?? this.#applyFrom(records, start);
    if (applying === undefined) return;
    this.#loading = records;
    return applying.then(() => {
      this.#loading = NO_RECORDS;
    });
  }

  onLeadership(change: LeadershipChange): void {
    const before = this.#leader;
    this.#leader = undefined;
    if (before?.mayHandOver === true && !this.#isQuarantined) {
      const commands = this.#proposed.map(({ record }) => record.command);
      const reports = commands.filter((command) => command.kind === "attempt-event");
      // The node that has forwarded a report sends it again itself.
      const own = reports.filter(({ requestId }) => requestId === undefined);
      this.carried.begin(own, this.appliedIndex);
      before.close(this.carried);
    } else before?.close();
    this.tap = undefined;
    this.isStuck = false;
    // On a hung disk, leadership ends in the middle of a batch. Its callers must not wait for it.
    for (const decoded of this.#loading) {
      decoded.proposed?.onLost?.();
      decoded.proposed = undefined;
    }
    this.#loseProposed();
    // A node that is shutting down may still win an election, but must not act as leader.
    if (change.isLeader && !this.#isClosed) this.#lead(change.term);
    this.#options.services.onLeadership(this.partitionId);
    // A leader change ends and starts attempts, so notify watchers that any invocation may have
    // changed.
    this.#options.services.changes.notifyAllChanged();
  }

  #lead(term: number): void {
    const { log, services, logger } = this.#options;
    if (this.#isQuarantined) {
      this.#handOver();
      return;
    }
    this.#leader = new PartitionLeader({
      epoch: term,
      partitionId: log.partitionId,
      store: this.#store,
      services,
      logger,
      confirm: () => this.#confirm(),
      mayHoldBack: () => !log.isLeader || log.awaitsCapacity,
      propose: (command, onApplied, onLost) => this.#propose(command, onApplied, onLost),
    });
    this.#leader.start();
  }

  #confirm(): Promise<void> | undefined {
    const { log, services } = this.#options;
    if (!hasOtherHolders(services, this.partitionId)) return undefined;
    return log.readIndex().then(
      () => undefined,
      () => Promise.reject(this.#notLeader()),
    );
  }

  /** Reports all pending proposals as lost. They may or may not be applied later. */
  #loseProposed(): void {
    const lost = this.#proposed;
    this.#proposed = [];
    for (const { onLost } of lost) onLost?.();
  }

  /**
   * Carries out a request as the leader.
   *
   * Rejects with `PARTITION_NOT_LEADER` or `PARTITION_OVERLOADED`, and with `REQUEST_ABORTED` when
   * the caller has left; the request is carried out nevertheless.
   */
  submit(
    request: PartitionRequest,
    deduplicationId?: string,
    caller?: WaitingCaller,
  ): Promise<PartitionReply> {
    if (this.#leader === undefined) return Promise.reject(this.#notLeader());
    if (this.isStuck && request.kind === "append-invocation") {
      const { partitionId } = this;
      return Promise.reject(proposalRefusalError("overloaded", { partitionId, isAlone: false }));
    }
    return this.#leader.submit(request, deduplicationId, caller);
  }

  /**
   * Accepts messages from another partition's outbox. Returns false if this replica does not lead.
   */
  deliver(command: CommandOf<"deliver">, outcome: DeliveryCallbacks): boolean {
    if (this.#leader === undefined) return false;
    this.#leader.deliver(command, outcome);
    return true;
  }

  /**
   * Writes the marker of a backup cut (a consistent point across partitions) to the log, unless an
   * incoming message has already moved the partition past that cut. Resolves with the partition's
   * latest cut. Rejects with `PARTITION_NOT_LEADER`, also while the log is full.
   */
  markCut(cut: number): Promise<BackupCutPosition> {
    return new Promise((resolve, reject) => {
      const refuse = () => reject(this.#notLeader());
      const answer = () => resolve(this.#store.cut as BackupCutPosition);
      const command = { kind: "mark-cut", cut } as const;
      if (!this.isLeader || this.#propose(command, answer, refuse) !== "accepted") refuse();
    });
  }

  /** Called by the log when it accepts proposals again. */
  onCapacity(): void {
    this.#leader?.onCapacity();
  }

  /** Takes a diverged replica out of use: it no longer leads, and waits to be replaced. */
  quarantine(): void {
    if (this.#isQuarantined) return;
    this.#isQuarantined = true;
    this.carried.abandon();
    const { logger, services } = this.#options;
    logger.error("A replica has diverged and is out of service");
    this.#handOver();
    services.onQuarantined(this.partitionId);
  }

  /** Offers the leadership of a quarantined replica to each other replica in turn. */
  #handOver(tries = 0): void {
    const { log, services } = this.#options;
    if (!this.#isQuarantined || !log.isLeader) return;
    const others = services
      .replicaNodes(this.partitionId)
      .filter((node) => node !== services.nodeId);
    const next = others[tries % others.length];
    if (next !== undefined) log.transferLeadership(next);
    services.scheduler.after(HAND_OVER_MS, () => this.#handOver(tries + 1));
  }

  /** The leader role of this replica, or undefined while it does not lead. */
  get leader(): PartitionLeader | undefined {
    return this.#leader;
  }

  /** Stops the leader role. The replica keeps applying records until its log stops. */
  close(): void {
    this.#isClosed = true;
    this.#leader?.close();
    this.#leader = undefined;
    this.carried.close();
    this.#loseProposed();
    this.digests.close();
    this.#options.services.changes.notifyAllChanged();
  }

  onFailure(): void {
    this.digests.close();
  }

  onRollback(lastIndex: number): Promise<void> {
    return this.#store.recordRollback(lastIndex, this.#options.services.clock.nowMs());
  }

  snapshot(): Promise<PartitionImage> {
    return this.#options.images.take();
  }

  async restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    assert(this.#leader === undefined, "a leader is never sent an image");
    this.carried.beforeImage();
    this.#store = await this.#options.images.restore(this.#store, chunks, index);
    await this.carried.afterImage(this.#store);
    // The image has skipped the records at which comparisons may wait.
    this.digests.note(index, Promise.resolve(undefined));
    this.#options.services.changes.notifyAllChanged();
  }

  #propose(
    command: Command,
    onApplied?: () => void,
    onLost?: () => void,
  ): ReturnType<PartitionLog["propose"]> {
    const { log } = this.#options;
    const payloadBytes = payloadBytesOf(command);
    // Avoid encoding a large record that the log would refuse. For a small record, the log itself
    // reports the reason for a refusal.
    if (payloadBytes > LARGE_PROPOSAL_BYTES && !log.hasCapacity(payloadBytes)) return "overloaded";
    // Stamp the record with the wall clock even if that has jumped back. Callers and timers use the
    // same clock, so a monotonic timestamp could shorten a delay.
    const record: LogRecord = { timeMs: this.#options.services.clock.nowMs(), command };
    const data = encodeRecord(record, payloadBytes, this.#options.services.format());
    // Register the proposal first, because a Raft group with a single voter may commit it
    // immediately. The committed entry carries the same byte array, so the leader need not decode
    // what it has just encoded.
    const proposed = { data, record, onApplied, onLost };
    this.#proposed.push(proposed);
    const result = log.propose(data);
    if (result !== "accepted") this.#proposed.splice(this.#proposed.lastIndexOf(proposed), 1);
    return result;
  }

  #decode({ index, term, data }: CommittedEntry): Decoded {
    const proposed = this.#takeProposed(data);
    return { index, term, record: proposed?.record ?? decodeRecord(data), proposed };
  }

  /**
   * Removes and returns the proposal that a committed entry came from. The log keeps few bytes in
   * memory, so a large or long-queued record may have been read back from disk, and then matches
   * only by content. Entries commit in proposal order, so the first proposal nearly always matches,
   * and identical proposals are resolved in order.
   */
  #takeProposed(data: Uint8Array): Proposed | undefined {
    const proposals = this.#proposed;
    if (proposals[0]?.data === data) return proposals.shift();
    const index = proposals.findIndex((proposed) => isSameData(proposed.data, data));
    return index < 0 ? undefined : proposals.splice(index, 1)[0];
  }

  #applyFrom(
    records: readonly Decoded[],
    { from, loads, end }: BatchPosition,
  ): void | Promise<void> {
    const { flushes } = this.#options;
    const store = this.#store;
    if (this.#options.services.changes.isWatched) store.changedIds ??= new Set();
    const trace = this.#traceOfLeader(records.at(-1)?.record);
    store.watcher = trace;
    let startMs = this.#options.services.clock.monotonicMs();
    for (let i = from; i < records.length; i++) {
      const decoded = records[i] as Decoded;
      const { index, term, record } = decoded;
      const effectCount = this.#effects.length;
      try {
        store.begin(index);
        const position = { logIndex: index, epoch: term };
        const ends = this.isLeader ? this.#ends : undefined;
        apply(store, record, { position, effects: this.#effects, ends });
      } catch (error) {
        store.rollBackRecord();
        trace?.rollBack();
        this.#effects.length = effectCount;
        this.#ends.length = 0;
        const missing = store.missingOf(error);
        if (missing === undefined || loads >= LOADS_PER_RECORD_MAX) throw error;
        this.#dispatch();
        const loadCount = i === from ? loads + 1 : 1;
        // When one record misses the cache, the following records tend to miss it too.
        const ahead = loadCount === 1 ? records.slice(i, i + READ_AHEAD_RECORDS) : [];
        const commands = ahead.map((next) => next.record.command);
        return Promise.all([missing.load(), prefetchRowsForCommands(commands, store)]).then(() =>
          this.#applyFrom(records, { from: i, loads: loadCount, end }),
        );
      }
      store.commitRecord(index);
      trace?.commit(store, record.timeMs);
      startMs = this.#measure(record.command.kind, startMs);
      if (decoded.proposed?.onApplied !== undefined) this.#applied.push(decoded.proposed.onApplied);
      decoded.proposed = undefined;
      if (record.command.kind !== "check-digest") continue;
      const taken = this.#takeDigest(index, record.timeMs, record.command.slice);
      if (taken !== undefined) {
        return taken.then(() => this.#applyFrom(records, { from: i + 1, loads: 0, end }));
      }
    }
    store.advance(end.lastIndex);
    this.#dispatch();
    return flushes.noteApplied(this.partitionId, records.length, end.bytes);
  }

  /**
   * Returns the trace if this replica should make spans: as the leader, and also for recent records
   * while it catches up after its election, since the previous leader may not have applied those.
   * If it did, the spans are exported twice, with the same ids.
   */
  #traceOfLeader(newest: LogRecord | undefined): RecordTrace | undefined {
    if (this.#trace === undefined || this.isLeader) return this.#trace;
    const { log, services } = this.#options;
    const isRecent = services.clock.nowMs() - (newest?.timeMs ?? 0) < TRACED_AGE_MAX_MS;
    return isRecent && log.leaderNode === services.nodeId ? this.#trace : undefined;
  }

  /**
   * Reports the metrics of an applied record. Returns the current time, which is the start time of
   * the next record.
   */
  #measure(kind: Command["kind"], startMs: number): number {
    const { services } = this.#options;
    const store = this.#store;
    const { metrics } = services;
    const nowMs = services.clock.monotonicMs();
    metrics.onApplied(kind, this.isLeader, nowMs - startMs);
    for (let end = this.#ends.pop(); end; end = this.#ends.pop()) metrics.onEnded(end);
    const { appendedTypes } = store;
    for (let type = appendedTypes.pop(); type !== undefined; type = appendedTypes.pop()) {
      if (this.isLeader) metrics.onJournalEntry(type);
    }
    return nowMs;
  }

  /**
   * Starts computing the digest of the state just after a record. No further record is applied
   * until that state is flushed and the engine has taken a snapshot of it.
   */
  #takeDigest(index: number, timeMs: number, slice?: DigestSlice): Promise<unknown> | undefined {
    const { services, flushes, digester } = this.#options;
    const isOld = services.clock.nowMs() - timeMs > DIGEST_AGE_MAX_MS;
    // An empty slice only stores the state of a round.
    const written = isOld || slice?.bytesMax === 0 ? undefined : flushes.flush();
    const digest = written?.then(() => digester.compute(this.partitionId, slice));
    this.digests.note(index, digest ?? Promise.resolve(undefined));
    this.#dispatch();
    return written;
  }

  #dispatch(): void {
    if (this.#effects.length > 0) {
      const effects = this.#effects;
      this.#effects = [];
      (this.#leader ?? this.carried).dispatch(effects);
    }
    if (this.#applied.length > 0) {
      const applied = this.#applied;
      this.#applied = [];
      for (const callback of applied) callback();
    }
    if (this.#store.changedIds !== undefined) this.#notifyChanges(this.#store.changedIds);
  }

  #notifyChanges(changedIds: ReadonlySet<InvocationId>): void {
    this.#store.changedIds = undefined;
    this.#options.services.changes.notify(changedIds, this.isLeader);
  }

  #notLeader(): ServerError {
    const { partitionId } = this;
    const leaderHint = this.#options.log.leaderNode;
    return new ServerError("PARTITION_NOT_LEADER", `Partition ${partitionId} is led elsewhere`, {
      details: { partitionId, leaderHint },
    });
  }
}

function isSameData(left: Uint8Array, right: Uint8Array): boolean {
  return left === right || (left.length === right.length && Buffer.compare(left, right) === 0);
}
