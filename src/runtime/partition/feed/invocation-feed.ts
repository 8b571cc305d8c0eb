import { setTimeout as sleep } from "node:timers/promises";
import { ServerError } from "#core/errors/index";
import type { InvocationStatus } from "#core/model/index";
import type { KeyValueEngine, WriteBatch } from "#engine";
import type {
  ChangeNotes,
  CollectedWrite,
  InvocationFollower,
  PartitionTables,
  WrittenRow,
} from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import type { AttemptSource } from "./attempt-watch.ts";
import { withStatus } from "./attempt-watch.ts";
import { splitChanges } from "./change-buffer.ts";
import { type AskLeader, type LeaderNews, LeaderWatch } from "./leader-watch.ts";
import { RowTeller } from "./row-teller.ts";
import { readStoredRows } from "./stored-rows.ts";
import type { WatchService } from "./watch-service.ts";

/** A listener keeps the SQL index up to date. */
export interface FeedListener {
  /** Changes in their order; `readChanges` reads them. The listener owns the memory. */
  onChanges(bytes: Uint8Array<ArrayBuffer>): void;
  /** True while it has much to merge. Only what the stores write is handed over then. */
  isBehind(): boolean;
}

export interface InvocationFeedOptions {
  readonly engine: KeyValueEngine;
  readonly invoker: AttemptSource;
  /** Ids of all partitions of the cluster. */
  readonly partitionIds: readonly number[];
  processor(partitionId: number): PartitionProcessor | undefined;
  /** Tables of a partition, here or at its leader. */
  tables(partitionId: number): PartitionTables;
  readonly askLeader: AskLeader;
  /** Tells other nodes. */
  readonly watches: WatchService;
  /** These notes let the SQL index resume after a restart. */
  readonly notes: ChangeNotes;
  /** Writes what is applied. */
  flush(): Promise<void>;
}

/** Changes that are handed over together, in bytes. */
const HAND_OVER_BYTES = 256 * 1024;
const IN_FLIGHT_MAX = 5_000;
/** How long a replica may be behind its leader before the leader is read instead. */
const BEHIND_MS_MAX = 5_000;
const BEHIND_CHECK_MS = 3;
const LISTENER_CHECK_MS = 20;
/** Between two looks at partitions without a replica here: little is to wait at their leaders. */
const FETCH_MS = 2_000;
const EMPTY = new Uint8Array(0);

/**
 * Tells one listener of every invocation of the cluster: what the stores of this node write, what
 * invokers know, and what leaders tell of partitions that have no replica here. Costs nothing while
 * there is no listener.
 */
export class InvocationFeed implements InvocationFollower {
  readonly #options: InvocationFeedOptions;
  #listener: FeedListener | undefined;
  #teller: RowTeller;
  #leaders: LeaderWatch;
  #fetchTimer: NodeJS.Timeout | undefined;
  /** Leaders are asked in one round at a time. */
  #asking: Promise<unknown> = Promise.resolve();

  constructor(options: InvocationFeedOptions) {
    this.#options = options;
    this.#leaders = new LeaderWatch(options.askLeader);
    this.#teller = this.#newTeller();
  }

  get isFollowing(): boolean {
    const { watches, notes } = this.#options;
    return this.hasListener || watches.isFollowing || notes.isNoting;
  }

  get hasListener(): boolean {
    return this.#listener !== undefined;
  }

  /** Folder of the store, which holds everything that `begin` does not tell. */
  get directory(): string | undefined {
    return this.#options.engine.directory;
  }

  /** Partitions whose rows are in the store. */
  get storedIds(): readonly number[] {
    const { partitionIds, processor } = this.#options;
    return partitionIds.filter((partitionId) => processor(partitionId) !== undefined);
  }

  /** Partitions whose rows are told. */
  get partitionIds(): readonly number[] {
    return this.#options.partitionIds;
  }

  /**
   * Tells a listener of all changes from now on; what was before is in the store on return.
   *
   * @param isResumed the listener has a saved SQL index, and reads what changed since it was saved
   */
  async begin(listener: FeedListener, isResumed = false): Promise<void> {
    this.end();
    if (!isResumed) await this.forget();
    this.#listener = listener;
    this.#fetchTimer = setInterval(() => void this.#fetch(listener), FETCH_MS).unref();
    for (const partitionId of this.storedIds) this.#beginNotes(partitionId);
    await this.#options.flush();
  }

  end(): void {
    clearInterval(this.#fetchTimer);
    this.#listener = undefined;
    this.#leaders = new LeaderWatch(this.#options.askLeader);
    this.#teller = this.#newTeller();
  }

  /** Call this when no saved SQL index is left that could resume. */
  async forget(): Promise<void> {
    const { notes, partitionIds } = this.#options;
    if (notes.isNoting) await notes.end(partitionIds);
  }

  /** Notes that the SQL index is saved with everything up to these positions in the logs. */
  async noteSaved(indexes: ReadonlyMap<number, number>): Promise<void> {
    if (this.#options.notes.isNoting) await this.#options.notes.forget(indexes);
  }

  onWritten(row: WrittenRow<InvocationStatus>): void {
    const { watches, notes } = this.#options;
    if (notes.isNoting) notes.add(row.key);
    if (this.hasListener) this.#teller.onWritten(row);
    if (watches.isFollowing) watches.onWritten(row);
  }

  onCollected(batch: WriteBatch, write: CollectedWrite): void {
    const { notes } = this.#options;
    if (!notes.isNoting && !this.hasListener) return;
    const state = notes.collect(batch, write);
    // Only once the note that was added is on its way: none may be left.
    if (notes.isFull) queueMicrotask(() => void this.forget().catch(() => undefined));
    if (!this.hasListener) return;
    if (state !== undefined) this.#teller.reach(write.partitionId, state);
    // Hand over only between writes, so that the SQL index saves all of a write or none of it.
    this.#handOverLarge();
  }

  /** The tables of a partition are others than before, or new. */
  async open(partitionId: number): Promise<void> {
    await this.#options.notes.open(partitionId);
    this.reset(partitionId);
  }

  /** To be called when its processor is there. */
  opened(partitionId: number): void {
    if (this.hasListener) this.#beginNotes(partitionId);
  }

  /** What was told of a partition does not count any more. */
  reset(partitionId: number): void {
    if (this.hasListener) this.#teller.reset(partitionId);
  }

  #beginNotes(partitionId: number): void {
    const { notes, processor, engine } = this.#options;
    if (engine.directory === undefined) return;
    if (notes.begin(partitionId)) processor(partitionId)?.store.requireWrite();
  }

  /**
   * Hands over everything that is applied when it is called, and returns false if it cannot.
   *
   * @param withAttempts adds what the invokers know, which can be very much during an outage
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
      // Those who read the rows instead learn what is wrong.
      if (error instanceof ServerError) return false;
      throw error;
    }
    await flush();
    const mayGoOn = async (): Promise<boolean> => {
      while (this.#isBehind(listener)) await sleep(LISTENER_CHECK_MS);
      return isListening();
    };
    if (withAttempts && (await mayGoOn())) await this.#teller.addChangedAttempts(mayGoOn);
    this.#handOver();
    return isListening();
  }

  #isBehind(listener: FeedListener | undefined): boolean {
    return this.#listener === listener && listener?.isBehind() === true;
  }

  /** Tells all rows of a partition, for those who cannot open the store that has them. */
  async tellAll(partitionId: number): Promise<void> {
    await this.#options.flush();
    const { writer } = this.#teller;
    const pages = readStoredRows(this.#options.tables(partitionId), { withInputs: true });
    for await (const page of pages) {
      for (const row of page) {
        writer.add({ kind: "found", partitionId, beforeMs: 0, attempt: EMPTY, ...row });
        this.#handOverLarge();
      }
    }
    this.#handOver();
  }

  /** Invocations that are with the invoker, the first thousands of them. */
  async readInFlight(): Promise<Uint8Array<ArrayBuffer>> {
    const teller = this.#newTeller(() => undefined);
    const attempts = Iterator.from(this.#options.invoker.attempts()).take(IN_FLIGHT_MAX);
    await teller.addAttempts(attempts.map(withStatus).toArray());
    return teller.writer.take();
  }

  /** Learns from the leaders of partitions, and waits until the replicas here are as far. */
  async #learn(partitionIds: readonly number[]): Promise<boolean> {
    const learned = this.#asking.then(() =>
      Promise.allSettled(
        partitionIds.map(async (partitionId) => {
          const hasReplica = this.#options.processor(partitionId) !== undefined;
          const news = await this.#leaders.learn(partitionId, !hasReplica);
          return news === undefined || this.#follow(news);
        }),
      ),
    );
    this.#asking = learned;
    // What one leader has told counts, whether the others answer or not.
    const found = await learned;
    const failed = found.find((each) => each.status === "rejected");
    if (failed !== undefined) throw failed.reason;
    return found.every((each) => each.status === "fulfilled" && each.value);
  }

  async #follow({ partitionId, appliedIndex, rows, isNew }: LeaderNews): Promise<boolean> {
    const replica = this.#options.processor(partitionId);
    if (replica !== undefined) {
      const giveUpAtMs = performance.now() + BEHIND_MS_MAX;
      while (replica.appliedIndex < appliedIndex) {
        if (performance.now() > giveUpAtMs) return false;
        await sleep(BEHIND_CHECK_MS);
      }
      return true;
    }
    if (isNew) this.#teller.reset(partitionId);
    this.#handOver();
    const listener = this.#listener;
    for (const bytes of rows.flatMap((all) => splitChanges(all, HAND_OVER_BYTES))) {
      while (this.#isBehind(listener)) await sleep(LISTENER_CHECK_MS);
      // A new listener, or a new replica, has the partition read again.
      if (this.#listener !== listener || this.#options.processor(partitionId)) return false;
      listener?.onChanges(new Uint8Array(bytes));
    }
    return true;
  }

  async #fetch(listener: FeedListener): Promise<void> {
    const { partitionIds, processor } = this.#options;
    const elsewhere = partitionIds.filter((partitionId) => processor(partitionId) === undefined);
    // What cannot be had now is asked for again.
    if (elsewhere.length > 0) await this.#learn(elsewhere).catch(() => undefined);
    if (this.#listener === listener) this.#handOver();
  }

  #newTeller(onAdded = () => this.#handOverLarge()): RowTeller {
    const { invoker, processor, tables } = this.#options;
    const leaders = this.#leaders;
    function* attempts() {
      yield* invoker.attempts();
      yield* leaders.attempts();
    }
    return new RowTeller({ attempts: { attempts }, processor, tables, onAdded });
  }

  #handOverLarge(): void {
    if (this.#teller.writer.length >= HAND_OVER_BYTES) this.#handOver();
  }

  #handOver(): void {
    const { writer } = this.#teller;
    if (writer.length > 0) this.#listener?.onChanges(writer.take());
  }
}
