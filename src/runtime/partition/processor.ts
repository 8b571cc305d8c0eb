import { assert } from "#base/assert";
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
  type Effect,
  type LogRecord,
} from "#core/state-machine/index";
import type { Cut, PartitionImage, PartitionStore } from "#runtime/partition-store/index";
import type { LogTap } from "./backup/log-tap.ts";
import type { Caller } from "./caller.ts";
import type { PartitionReply, PartitionRequest } from "./client.ts";
import { DigestBook } from "./digest/digest-book.ts";
import type { Digester } from "./digest/digester.ts";
import type { FlushSchedule } from "./flush-schedule.ts";
import type { LeaderServices } from "./leadership/leader-services.ts";
import type { DeliveryOutcome } from "./leadership/outbox-shuffle.ts";
import { PartitionLeader } from "./leadership/partition-leader.ts";
import { LARGE_BYTES } from "./leadership/proposal-backlog.ts";
import { refusalOf } from "./leadership/refusals.ts";
import { loadNamedRows } from "./named-rows.ts";
import type { RecordTrace } from "./partition-tracer.ts";
import { readAhead } from "./read-ahead.ts";

export interface ProcessorOptions {
  readonly log: PartitionLog;
  readonly store: PartitionStore;
  readonly images: PartitionImages;
  readonly digester: Digester;
  readonly flushes: FlushSchedule;
  readonly services: LeaderServices;
  readonly logger: Logger;
}

/** Takes and restores images of whole partitions. */
export interface PartitionImages {
  /** Takes an image of what is applied. */
  take(): Promise<PartitionImage>;
  /** Replaces all tables by an image, and opens them. */
  restore(
    store: PartitionStore,
    chunks: AsyncIterable<Uint8Array>,
    index: number,
  ): Promise<PartitionStore>;
}

/** A record on its way through the log that this node proposed. */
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
  readonly onApplied: (() => void) | undefined;
}

interface BatchPosition {
  readonly from: number;
  /** Rows that were loaded for the record there. */
  readonly loads: number;
  /** The last index and the size of the whole batch. */
  readonly end: { readonly lastIndex: number; readonly bytes: number };
}

/** How often a record is tried at most. Each try loads another row that it needs. */
const LOADS_PER_RECORD_MAX = 100_000;
/** Records whose rows are read together when one of them misses a row. */
const READ_AHEAD_RECORDS = 256;
/** States that were reached longer ago than this are not compared any more. */
const DIGEST_AGE_MAX_MS = 120_000;
/** Older records that a new leader catches up on have had their spans. */
const TRACED_AGE_MAX_MS = 15_000;
/** How long another replica has to take over from one that is out of use. */
const HAND_OVER_MS = 1_000;

/**
 * One replica of a partition: applies committed records to the store and, while it leads, hands
 * the effects over to the leader's part.
 *
 * The log is durable before a record gets here, so effects leave as soon as it is applied in
 * memory; the store follows with its next flush.
 */
export class PartitionProcessor implements StateMachine {
  readonly #options: ProcessorOptions;
  /** Digests of states that replicas are compared at. */
  readonly digests = new DigestBook();
  /** Gets the records from now on, until this replica stops leading. */
  tap: LogTap | undefined;
  /** Its log commits nothing, so it refuses new calls; see `LogBacklog`. */
  isStuck = false;
  readonly #trace: RecordTrace | undefined;
  /** In the order in which they are committed. */
  #proposed: Proposed[] = [];
  #store: PartitionStore;
  #leader: PartitionLeader | undefined;
  #isClosed = false;
  #isQuarantined = false;
  #effects: Effect[] = [];
  #applied: (() => void)[] = [];

  constructor(options: ProcessorOptions) {
    this.#options = options;
    this.#store = options.store;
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

  /** This replica differs from the others; see `quarantine`. */
  get isQuarantined(): boolean {
    return this.#isQuarantined;
  }

  applyBatch(entries: readonly CommittedEntry[], lastIndex: number): void | Promise<void> {
    const records = entries.map((entry) => this.#decode(entry));
    let bytes = 0;
    for (const { data } of entries) bytes += data.length;
    const start = { from: 0, loads: 0, end: { lastIndex, bytes } };
    this.tap?.push(entries);
    this.isStuck = false;
    const loading = loadNamedRows(records, this.#store);
    if (loading === undefined) return this.#applyFrom(records, start);
    return loading.then(() => this.#applyFrom(records, start));
  }

  onLeadership(change: LeadershipChange): void {
    this.#leader?.close();
    this.#leader = undefined;
    this.tap = undefined;
    this.isStuck = false;
    this.#loseProposed();
    // A node that stops may still be elected; it leads no more.
    if (change.isLeader && !this.#isClosed) this.#lead(change.term);
    this.#options.services.onLeadership(this.partitionId);
    // A change of leader ends and starts attempts, so watchers have to ask again.
    this.#options.services.changes.tellUnknown();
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
      propose: (command, onApplied, onLost) => this.#propose(command, onApplied, onLost),
    });
    this.#leader.start();
  }

  #confirm(): Promise<void> | undefined {
    const { log, services } = this.#options;
    if (services.replicaNodes(this.partitionId).length < 2) return undefined;
    return log.readIndex().then(
      () => undefined,
      () => Promise.reject(this.#notLeader()),
    );
  }

  /** It is unknown whether what this leader proposed last will be applied. */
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
    caller?: Caller,
  ): Promise<PartitionReply> {
    if (this.#leader === undefined) return Promise.reject(this.#notLeader());
    if (this.isStuck && request.kind === "append-invocation") {
      const { partitionId } = this;
      return Promise.reject(refusalOf("overloaded", { partitionId, isAlone: false }));
    }
    return this.#leader.submit(request, deduplicationId, caller);
  }

  /** Takes messages of another partition's outbox; false if it does not lead. */
  deliver(command: CommandOf<"deliver">, outcome: DeliveryOutcome): boolean {
    if (this.#leader === undefined) return false;
    this.#leader.deliver(command, outcome);
    return true;
  }

  /**
   * Passes a cut, unless a message has made the partition pass it before; resolves with its last.
   * Rejects with `PARTITION_NOT_LEADER`, also while the log has no room.
   */
  markCut(cut: number): Promise<Cut> {
    return new Promise((resolve, reject) => {
      const refuse = () => reject(this.#notLeader());
      const answer = () => resolve(this.#store.cut as Cut);
      const command = { kind: "mark-cut", cut } as const;
      if (!this.isLeader || this.#propose(command, answer, refuse) !== "accepted") refuse();
    });
  }

  /** Called by the log when it takes proposals again. */
  onRoom(): void {
    this.#leader?.onRoom();
  }

  /** This replica differs from the others: it does not lead any more, and waits to be replaced. */
  quarantine(): void {
    if (this.#isQuarantined) return;
    this.#isQuarantined = true;
    const { logger, services } = this.#options;
    logger.error("A replica differs from the others and is out of use");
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

  /** The leader's part, while this replica leads. */
  get leader(): PartitionLeader | undefined {
    return this.#leader;
  }

  /** Stops the leader's part; the replica goes on applying until its log stops. */
  close(): void {
    this.#isClosed = true;
    this.#leader?.close();
    this.#leader = undefined;
    this.#loseProposed();
    this.digests.close();
    this.#options.services.changes.tellUnknown();
  }

  onSetBack(lastIndex: number): Promise<void> {
    return this.#store.noteSetBack(lastIndex, this.#options.services.clock.nowMs());
  }

  snapshot(): Promise<PartitionImage> {
    return this.#options.images.take();
  }

  async restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    assert(this.#leader === undefined, "a leader is never sent an image");
    this.#store = await this.#options.images.restore(this.#store, chunks, index);
    this.#options.services.changes.tellUnknown();
  }

  #propose(
    command: Command,
    onApplied?: () => void,
    onLost?: () => void,
  ): ReturnType<PartitionLog["propose"]> {
    const { log } = this.#options;
    const payloadBytes = payloadBytesOf(command);
    // A large record is not encoded in vain; of a small one the log says itself why it is refused.
    if (payloadBytes > LARGE_BYTES && !log.hasRoom(payloadBytes)) return "overloaded";
    // Time as the clock tells, even if it was set back: what is due is decided against times that
    // callers and timers take from the same clock, and a delay must not become shorter.
    const record: LogRecord = { timeMs: this.#options.services.clock.nowMs(), command };
    const data = encodeRecord(record, payloadBytes, this.#options.services.format());
    // Entered before the proposal, which a lone voter may commit at once; the committed entry
    // carries the same array, so that the leader never decodes what it has encoded.
    const proposed = { data, record, onApplied, onLost };
    this.#proposed.push(proposed);
    const result = log.propose(data);
    if (result !== "accepted") this.#proposed.splice(this.#proposed.lastIndexOf(proposed), 1);
    return result;
  }

  #decode({ index, term, data }: CommittedEntry): Decoded {
    const proposed = this.#takeProposed(data);
    if (proposed !== undefined) {
      return { index, term, record: proposed.record, onApplied: proposed.onApplied };
    }
    const record = decodeRecord(data);
    return { index, term, record, onApplied: undefined };
  }

  /**
   * The proposal that an entry came from. The log keeps few bytes in memory, so a large record, or
   * one that waited behind others, may have been read back from disk: then only its bytes tell.
   * Entries are committed in the order of their proposals, so the first is nearly always the one,
   * and equal ones answer in their order.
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
      const { index, term, record, onApplied } = records[i] as Decoded;
      const effectCount = this.#effects.length;
      try {
        store.begin(index);
        const position = { logIndex: index, epoch: term };
        apply(store, record, { position, effects: this.#effects });
      } catch (error) {
        store.rollBackRecord();
        trace?.rollBack();
        this.#effects.length = effectCount;
        const missing = store.missingOf(error);
        if (missing === undefined || loads >= LOADS_PER_RECORD_MAX) throw error;
        this.#dispatch();
        const loadCount = i === from ? loads + 1 : 1;
        // What one record misses, the next ones tend to miss as well.
        const ahead = loadCount === 1 ? records.slice(i, i + READ_AHEAD_RECORDS) : [];
        const commands = ahead.map((decoded) => decoded.record.command);
        return Promise.all([missing.load(), readAhead(commands, store)]).then(() =>
          this.#applyFrom(records, { from: i, loads: loadCount, end }),
        );
      }
      store.commitRecord(index);
      trace?.commit(store, record.timeMs);
      startMs = this.#measure(record.command.kind, startMs);
      if (onApplied !== undefined) this.#applied.push(onApplied);
      if (record.command.kind !== "check-digest") continue;
      const taken = this.#takeDigest(index, record.timeMs);
      if (taken !== undefined) {
        return taken.then(() => this.#applyFrom(records, { from: i + 1, loads: 0, end }));
      }
    }
    store.advance(end.lastIndex);
    this.#dispatch();
    return flushes.noteApplied(this.partitionId, records.length, end.bytes);
  }

  /**
   * Only the leader makes spans, from its election on: the one before it may not have applied its
   * own last records. If it has, their spans arrive twice, with the same ids.
   */
  #traceOfLeader(newest: LogRecord | undefined): RecordTrace | undefined {
    if (this.#trace === undefined || this.isLeader) return this.#trace;
    const { log, services } = this.#options;
    const isRecent = services.clock.nowMs() - (newest?.timeMs ?? 0) < TRACED_AGE_MAX_MS;
    return isRecent && log.leaderNode === services.nodeId ? this.#trace : undefined;
  }

  /** Returns the time, which is also the start of the next record. */
  #measure(kind: Command["kind"], startMs: number): number {
    const { services } = this.#options;
    const store = this.#store;
    const { metrics } = services;
    const nowMs = services.clock.monotonicMs();
    metrics.onApplied(kind, this.isLeader, nowMs - startMs);
    const { appendedTypes } = store;
    for (let type = appendedTypes.pop(); type !== undefined; type = appendedTypes.pop()) {
      if (this.isLeader) metrics.onJournalEntry(type);
    }
    return nowMs;
  }

  /**
   * Has the digest of the state right behind a record computed. Nothing is applied until the engine
   * holds that state and a snapshot of it is taken.
   */
  #takeDigest(index: number, timeMs: number): Promise<unknown> | undefined {
    const { services, flushes, digester } = this.#options;
    const isOld = services.clock.nowMs() - timeMs > DIGEST_AGE_MAX_MS;
    const written = isOld ? undefined : flushes.flush();
    const digest = written?.then(() => digester.compute(this.partitionId));
    this.digests.note(index, digest ?? Promise.resolve(undefined));
    this.#dispatch();
    return written;
  }

  #dispatch(): void {
    if (this.#effects.length > 0) {
      const effects = this.#effects;
      this.#effects = [];
      this.#leader?.dispatch(effects);
    }
    if (this.#applied.length > 0) {
      const applied = this.#applied;
      this.#applied = [];
      for (const callback of applied) callback();
    }
    if (this.#store.changedIds !== undefined) this.#tellChanges(this.#store.changedIds);
  }

  #tellChanges(changedIds: ReadonlySet<InvocationId>): void {
    this.#store.changedIds = undefined;
    this.#options.services.changes.tell(changedIds, this.isLeader);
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
