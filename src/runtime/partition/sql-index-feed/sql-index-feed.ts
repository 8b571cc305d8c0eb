import { setTimeout as sleep } from "node:timers/promises";
import { ServerError } from "#core/errors/index";
import type { InvocationStatus } from "#core/model/index";
import type { KeyValueEngine, WriteBatch } from "#engine";
import type {
  ChangeNotes,
  FlushedLogRange,
  InvocationWriteListener,
  PartitionTables,
  WrittenRow,
} from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import type { AttemptSource } from "./attempt-watch.ts";
import { toAttemptChange } from "./attempt-watch.ts";
import { splitRowChanges } from "./change-buffer.ts";
import { IndexRowEncoder } from "./index-row-encoder.ts";
import { IndexWatchClient, type IndexWatchUpdate, type PollLeader } from "./leader-watch.ts";
import { readStoredIndexRows } from "./stored-rows.ts";
import type { IndexWatchService } from "./watch-service.ts";

/** Receives the feed's changes and keeps the SQL index up to date. */
export interface SqlIndexFeedListener {
  /** Receives changes in order, to be decoded with `readChanges`. The listener owns the memory. */
  onChanges(bytes: Uint8Array<ArrayBuffer>): void;
  /**
   * True while the listener has a large backlog of changes to merge. The feed then holds back
   * everything but the rows that this node's own stores write.
   */
  isBehind(): boolean;
}

export interface SqlIndexFeedOptions {
  readonly engine: KeyValueEngine;
  readonly invoker: AttemptSource;
  /** Ids of all partitions of the cluster. */
  readonly partitionIds: readonly number[];
  processor(partitionId: number): PartitionProcessor | undefined;
  /** Returns the tables of a partition, from the local replica or else from its leader. */
  tables(partitionId: number): PartitionTables;
  readonly pollLeader: PollLeader;
  /** Answers polls from the SQL index feeds of other nodes. */
  readonly watches: IndexWatchService;
  /**
   * The stored ids of changed invocations, which let a saved SQL index catch up after a restart.
   */
  readonly notes: ChangeNotes;
  /** Flushes all applied records to the engine. */
  flush(): Promise<void>;
}

/** Changes go to the listener in batches of about this many bytes. */
const HAND_OVER_BYTES = 256 * 1024;
/** `sendNextRows` sends about this much, which is far less than may wait for a merge. */
const PORTION_BYTES = 8 * 1024 * 1024;
const IN_FLIGHT_MAX = 5_000;
/**
 * Longest time that a catch-up waits for a lagging replica. After that, the query reads from the
 * leader.
 */
const BEHIND_MS_MAX = 5_000;
const BEHIND_CHECK_MS = 3;
const LISTENER_CHECK_MS = 20;
/**
 * Poll interval for partitions without a local replica, so that few changes pile up at their
 * leaders.
 */
const FETCH_MS = 2_000;
const EMPTY = new Uint8Array(0);

/**
 * Feeds the changes of all invocations in the cluster to one listener, the SQL index. It costs
 * nothing while there is no listener.
 *
 * The changes have three sources: the rows that this node's stores write, the attempt status in the
 * invokers, and the rows that leaders send for partitions without a local replica. Written rows are
 * pushed continuously. Attempt status is not stored, so `catchUp` collects it on demand.
 */
export class SqlIndexFeed implements InvocationWriteListener {
  readonly #options: SqlIndexFeedOptions;
  #listener: SqlIndexFeedListener | undefined;
  #encoder: IndexRowEncoder;
  #leaders: IndexWatchClient;
  #fetchTimer: NodeJS.Timeout | undefined;
  #sending: AsyncGenerator<void, void> | undefined;
  /** Serializes the polling of leaders: only one round runs at a time. */
  #polling: Promise<unknown> = Promise.resolve();

  constructor(options: SqlIndexFeedOptions) {
    this.#options = options;
    this.#leaders = new IndexWatchClient(options.pollLeader);
    this.#encoder = this.#newEncoder();
  }

  get isFollowing(): boolean {
    const { watches, notes } = this.#options;
    return this.hasListener || watches.isFollowing || notes.isNoting;
  }

  get hasListener(): boolean {
    return this.#listener !== undefined;
  }

  /** Directory of the store, from which the listener reads the rows written before `begin`. */
  get directory(): string | undefined {
    return this.#options.engine.directory;
  }

  /** Partitions whose rows are in this node's store. */
  get storedIds(): readonly number[] {
    const { partitionIds, processor } = this.#options;
    return partitionIds.filter((partitionId) => processor(partitionId) !== undefined);
  }

  /** All partitions that the feed covers. */
  get partitionIds(): readonly number[] {
    return this.#options.partitionIds;
  }

  /**
   * Starts sending all further changes to a listener. On return, all earlier changes are in the
   * store.
   *
   * @param isResumed the listener has a saved SQL index, and reads what changed since it was saved
   */
  async begin(listener: SqlIndexFeedListener, isResumed = false): Promise<void> {
    this.end();
    if (!isResumed) await this.forget();
    this.#listener = listener;
    this.#fetchTimer = setInterval(() => void this.#fetch(listener), FETCH_MS).unref();
    for (const partitionId of this.storedIds) this.#beginNotes(partitionId);
    await this.#options.flush();
  }

  end(): void {
    clearInterval(this.#fetchTimer);
    this.#sending?.return().catch(() => undefined);
    this.#sending = undefined;
    this.#listener = undefined;
    this.#leaders = new IndexWatchClient(this.#options.pollLeader);
    this.#encoder = this.#newEncoder();
  }

  /**
   * Deletes the change notes (the stored ids of changed invocations). Call this when no saved SQL
   * index is left that could catch up from them.
   */
  async forget(): Promise<void> {
    const { notes, partitionIds } = this.#options;
    if (notes.isNoting) await notes.end(partitionIds);
  }

  /**
   * Records that the SQL index is saved up to these log indexes, and deletes older change notes.
   */
  async noteSaved(indexes: ReadonlyMap<number, number>): Promise<void> {
    if (this.#options.notes.isNoting) await this.#options.notes.forget(indexes);
  }

  onWritten(row: WrittenRow<InvocationStatus>): void {
    const { watches, notes } = this.#options;
    if (notes.isNoting) notes.add(row.key);
    if (this.hasListener) this.#encoder.onWritten(row);
    if (watches.isFollowing) watches.onWritten(row);
  }

  onCollected(batch: WriteBatch, write: FlushedLogRange): void {
    const { notes } = this.#options;
    if (!notes.isNoting && !this.hasListener) return;
    const state = notes.collect(batch, write);
    // If there are too many change notes, delete them all. Do so after this write batch is
    // submitted, so that the note in it is deleted too.
    if (notes.isFull) queueMicrotask(() => void this.forget().catch(() => undefined));
    if (!this.hasListener) return;
    if (state !== undefined) this.#encoder.reach(write.partitionId, state);
    // Pass changes to the listener only at the end of a store write, so that the SQL index saves
    // all of a write or none of it.
    this.#handOverLarge();
  }

  /**
   * Opens a partition's change notes (the stored ids of changed invocations), and invalidates the
   * rows reported so far. Called when its tables are new or have been replaced.
   */
  async open(partitionId: number): Promise<void> {
    await this.#options.notes.open(partitionId);
    this.reset(partitionId);
  }

  /**
   * Starts recording a partition's change notes, if the feed has a listener. Called once the
   * partition's processor exists.
   */
  opened(partitionId: number): void {
    if (this.hasListener) this.#beginNotes(partitionId);
  }

  /** Invalidates all rows reported so far for a partition. */
  reset(partitionId: number): void {
    if (this.hasListener) this.#encoder.reset(partitionId);
  }

  #beginNotes(partitionId: number): void {
    const { notes, processor, engine } = this.#options;
    if (engine.directory === undefined) return;
    if (notes.begin(partitionId)) processor(partitionId)?.store.requireWrite();
  }

  /**
   * Sends the listener everything that was applied before the call. Returns false if it cannot.
   *
   * @param withAttempts also send the invokers' attempt status, which can be a lot during an outage
   */
  async catchUp(withAttempts: boolean): Promise<boolean> {
    const listener = this.#listener;
    const isListening = () => listener !== undefined && this.#listener === listener;
    const { partitionIds, processor, flush } = this.#options;
    const elsewhere = partitionIds.filter((id) => processor(id)?.isLeader !== true);
    this.#leaders.keep(elsewhere);
    try {
      const isThere = await this.#learn(elsewhere);
      if (!isThere) return false;
    } catch (error) {
      // If a leader cannot be polled, return false. The caller then scans the rows instead, and
      // that scan reports the error.
      if (error instanceof ServerError) return false;
      throw error;
    }
    await flush();
    await this.#encoder.addUnreadWaits(flush);
    const mayGoOn = async (): Promise<boolean> => {
      while (this.#isBehind(listener)) await sleep(LISTENER_CHECK_MS);
      return isListening();
    };
    if (withAttempts && (await mayGoOn())) await this.#encoder.addChangedAttempts(mayGoOn);
    this.#handOver();
    return isListening();
  }

  #isBehind(listener: SqlIndexFeedListener | undefined): boolean {
    return this.#listener === listener && listener?.isBehind() === true;
  }

  /**
   * Sends the next rows of a partition, for a listener that cannot open the store that holds them.
   * The listener merges them, and calls again for the same partition until this returns true.
   */
  async sendNextRows(partitionId: number): Promise<boolean> {
    if (!this.hasListener) throw new Error("The SQL index has ended during its build");
    this.#sending ??= this.#sendInPortions(partitionId);
    const sending = this.#sending;
    const { done = false } = await sending.next();
    if (done && this.#sending === sending) this.#sending = undefined;
    this.#handOver();
    return done;
  }

  async *#sendInPortions(partitionId: number): AsyncGenerator<void, void> {
    const { writer } = this.#encoder;
    await this.#options.flush();
    const pages = readStoredIndexRows(this.#options.tables(partitionId), { withInputs: true });
    let bytes = 0;
    for await (const page of pages) {
      for (const row of page) {
        writer.add({ kind: "found", partitionId, beforeMs: 0, attempt: EMPTY, ...row });
        bytes += row.status.length;
        this.#handOverLarge();
      }
      if (bytes < PORTION_BYTES) continue;
      bytes = 0;
      yield;
    }
  }

  /** Returns the encoded rows of the invoker's invocations, at most `IN_FLIGHT_MAX`. */
  async readInFlight(): Promise<Uint8Array<ArrayBuffer>> {
    const encoder = this.#newEncoder(() => undefined);
    const attempts = Iterator.from(this.#options.invoker.attempts()).take(IN_FLIGHT_MAX);
    await encoder.addAttempts(attempts.map(toAttemptChange).toArray());
    return encoder.writer.take();
  }

  /**
   * Polls the leaders of these partitions, and waits until the local replicas have caught up.
   * Resolves with false if a replica lags for too long, or if passing on a leader's rows had to
   * stop.
   */
  async #learn(partitionIds: readonly number[]): Promise<boolean> {
    const learned = this.#polling.then(() =>
      Promise.allSettled(
        partitionIds.map(async (partitionId) => {
          const hasReplica = this.#options.processor(partitionId) !== undefined;
          const update = await this.#leaders.learn(partitionId, !hasReplica);
          return update === undefined || this.#follow(update);
        }),
      ),
    );
    this.#polling = learned;
    // Each leader's update is used even if other leaders fail to respond.
    const found = await learned;
    const failed = found.find((each) => each.status === "rejected");
    if (failed !== undefined) throw failed.reason;
    return found.every((each) => each.status === "fulfilled" && each.value);
  }

  async #follow({ partitionId, appliedIndex, rows, isNew }: IndexWatchUpdate): Promise<boolean> {
    const replica = this.#options.processor(partitionId);
    if (replica !== undefined) {
      const giveUpAtMs = performance.now() + BEHIND_MS_MAX;
      while (replica.appliedIndex < appliedIndex) {
        if (performance.now() > giveUpAtMs) return false;
        await sleep(BEHIND_CHECK_MS);
      }
      return true;
    }
    if (isNew) this.#encoder.reset(partitionId);
    this.#handOver();
    const listener = this.#listener;
    for (const bytes of rows.flatMap((all) => splitRowChanges(all, HAND_OVER_BYTES))) {
      while (this.#isBehind(listener)) await sleep(LISTENER_CHECK_MS);
      // Stop sending the leader's rows if the listener was replaced or this node now has its own
      // replica. In both cases the partition is read again from the start.
      if (this.#listener !== listener || this.#options.processor(partitionId)) return false;
      listener?.onChanges(new Uint8Array(bytes));
    }
    return true;
  }

  async #fetch(listener: SqlIndexFeedListener): Promise<void> {
    const { partitionIds, processor } = this.#options;
    const elsewhere = partitionIds.filter((partitionId) => processor(partitionId) === undefined);
    // A failed poll is retried at the next interval.
    if (elsewhere.length > 0) await this.#learn(elsewhere).catch(() => undefined);
    await this.#encoder.addUnreadWaits(this.#options.flush).catch(() => undefined);
    if (this.#listener === listener) this.#handOver();
  }

  #newEncoder(onAdded = () => this.#handOverLarge()): IndexRowEncoder {
    const { invoker, processor, tables } = this.#options;
    const leaders = this.#leaders;
    function* attempts() {
      yield* invoker.attempts();
      yield* leaders.attempts();
    }
    return new IndexRowEncoder({ attempts: { attempts }, processor, tables, onAdded });
  }

  #handOverLarge(): void {
    if (this.#encoder.writer.length >= HAND_OVER_BYTES) this.#handOver();
  }

  #handOver(): void {
    const { writer } = this.#encoder;
    if (writer.length > 0) this.#listener?.onChanges(writer.take());
  }
}
