import { existsSync } from "node:fs";
import { Semaphore } from "#async/semaphore";
import { type Failure, type InvocationId, invocationIdToBytes } from "#core/model/index";
import {
  type ChangeNotePosition,
  openStoredInvocationReader,
  type StoredIndexRow,
  type StoredInvocationReader,
} from "#runtime/partition/sql-index-feed/sql-index-source";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { type QueryEngine, quoteSqlString } from "../engine/query-engine.ts";
import { isOutOfMemoryError } from "../process/refusals.ts";
import type { TableContext } from "../table.ts";
import { removeDatabaseFiles, SQL_INDEX_DATABASE } from "./index-paths.ts";
import {
  type FromSqlIndex,
  INDEX_WORK_SLICE_MS,
  type SqlIndexRequest,
  type SqlIndexResponse,
  type ToSqlIndex,
} from "./index-protocol.ts";
import { SqlIndexStore } from "./index-store.ts";
import { NewestRows } from "./newest-rows.ts";
import type { PayloadTablePosition } from "./payload-table.ts";
import { type IndexChangeBatch, PendingChanges } from "./pending-changes.ts";
import { type ReadResult, reach, unique } from "./read-result.ts";
import { type ErrorDisplayMapper, redactFailure } from "./shown-errors.ts";
import type { IndexChangeKind } from "./state-marks.ts";

/** The settings and dependencies of a `SqlIndex`. */
export interface SqlIndexOptions {
  readonly engine: () => Promise<QueryEngine>;
  /** The files that successive builds of the index use in turn. */
  readonly paths: readonly string[];
  readonly tableContext: TableContext;
  /**
   * Set if user data is encrypted on disk. Up to this many rows, the SQL index stays in memory and
   * includes error messages. With more rows, it moves to a file and omits the messages.
   */
  readonly memoryRowsMax?: number | undefined;
  /** Memory that the engine keeps while no statement runs; the rest is in the file. */
  readonly bytesMax: number;
  /** True while an SQL statement or a list query runs. The index then postpones freeing memory. */
  isQuerying(): boolean;
  /** True if the index stores inputs and results. Always false if contents are encrypted. */
  readonly keepsPayloads: boolean;
  send(message: FromSqlIndex): void;
  /** Called before the index ends because the engine has run out of memory. */
  onMemoryFull(): void;
}

/** The state of the index, and the progress of its build. */
interface SqlIndexProgress {
  readonly state: "off" | "building" | "ready";
  /** The fraction of the partitions that have been read, from 0 to 1. */
  readonly part: number;
  /** The number of rows that the build has read so far. */
  readonly rows: number;
}

/**
 * The index file of an earlier process, with the log positions from which later changes are found.
 */
interface SavedCopy {
  readonly store: SqlIndexStore;
  readonly states: ReadonlyMap<number, ChangeNotePosition>;
}

type FoundRows = Awaited<ReturnType<SqlIndexStore["openFound"]>>;

/** A merge starts when more changed rows than this are pending. */
const WAITING_ROWS_MAX = 25_000;
/**
 * A merge into the index starts when the pending changes exceed this many bytes. If they reach four
 * times as many, the node discards the index.
 */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The most data that may wait in memory for a checkpoint, whatever the budget, because a crash
 * loses it.
 */
const UNWRITTEN_BYTES_MAX = 256 * 1024 * 1024;
/**
 * Storage options that keep DuckDB within the index's memory budget. DuckDB holds two unfinished
 * blocks per column in memory, and decompresses up to three whole row groups to merge them. With
 * payloads of 1 kB, that takes 6 kB for each row of a group. Still smaller groups slow the build.
 */
const FILE_LAYOUT = "BLOCK_SIZE 65536, ROW_GROUP_SIZE 8192";
/**
 * The index is checkpointed to its file when unwritten rows take this fraction of its memory
 * budget. The checkpoint needs about as much again.
 */
const UNWRITTEN_SHARE = 1 / 2;
/**
 * After a checkpoint, cached blocks keep only this fraction of the memory budget, so that the next
 * rows fit beside them.
 */
const WRITTEN_SHARE = 1 / 8;
/**
 * The fraction of its memory budget that an idle index keeps. The rest is left to the heap and the
 * buffers of the process.
 */
const IDLE_SHARE = 1 / 3;
/** The delay between a use of the index and freeing the memory beyond its budget. */
const TRIM_MS = 1_000;
/** The index is checkpointed to its file when no change was merged for this long. */
const IDLE_MS = 30_000;
const BACKOFF_MS = 30_000;
/** The number of rows that are read before the build yields to other work. */
const TURN_ROWS = 200;
const READ_ATTEMPTS_MAX = 5;
const NO_PARTITIONS: ReadonlySet<number> = new Set();
const NO_STATES: ReadonlyMap<number, ChangeNotePosition> = new Map();
const NO_CHANGES: IndexChangeBatch = { rows: [], reached: NO_STATES };
const EMPTY = new Uint8Array(0);
const TOO_LARGE = new Error("There are too many invocations for an SQL index in memory");
/** Matches the engine's error for a corrupt block. */
const DAMAGED = /Corrupt database file/;

/**
 * Maintains the SQL index, a columnar copy of all invocations in order of time, which serves
 * statements and lists. It runs in the query process.
 *
 * Nothing happens before the first `refresh`, which reads the node's store while the node keeps it
 * open. From then on the index merges the changes that the node sends. Any failure ends the index,
 * and the next `refresh` rebuilds it. No call and no store ever waits for the index.
 */
export class SqlIndex {
  readonly #options: SqlIndexOptions;
  readonly #turns = new Semaphore();
  readonly #responses = new Map<number, PromiseWithResolvers<SqlIndexResponse>>();
  #lastRequestId = 0;
  #beginnings = 0;
  #pending = new PendingChanges();
  #store: SqlIndexStore | undefined;
  #found: FoundRows | undefined;
  #foundCount = 0;
  /** The log position of each partition in the file that an earlier process saved. */
  #saved = NO_STATES;
  /** Partitions whose rows are all in the index. */
  #complete = new Set<number>();
  #refresh: Promise<boolean> | undefined;
  #isMergeDue = false;
  #onChanges: (() => void) | undefined;
  #others: Promise<unknown> | undefined;
  /** True if the index is a file. One in memory becomes a file once it has proved too large. */
  #isFile: boolean;
  /** Decrypts an error. Undefined while there are no keys, and so no encrypted errors. */
  #openError: ((failure: Failure) => Failure) | undefined;
  /** No new build starts before this time. Set after a failed build, for example on a full disk. */
  #backoffUntilMs = 0;
  /** The time at which the build last resumed after a pause. */
  #restedAtMs = 0;
  #trimTimer: NodeJS.Timeout | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  progress: SqlIndexProgress = { state: "off", part: 0, rows: 0 };
  /** Grows while partitions are read, from this node's store or from another node. */
  pageCount = 0;
  /** The rows that lists show during a first build. Undefined at other times. */
  newest: NewestRows | undefined;
  /** Prepares an error for rows that stay in memory. */
  readonly showError: ErrorDisplayMapper = (failure, isStored) =>
    (isStored && this.#openError?.(failure)) || failure;

  constructor(options: SqlIndexOptions) {
    this.#options = options;
    this.#isFile =
      options.memoryRowsMax === undefined || options.paths.some((path) => existsSync(path));
  }

  /** The current position of the payload table, or undefined if payloads are not searchable. */
  get payloads(): PayloadTablePosition | undefined {
    return this.#options.keepsPayloads ? this.#store?.payloads.position : undefined;
  }

  /** Returns a symbol that stays the same until a change of this kind reaches the index. */
  markOf(change: IndexChangeKind): symbol {
    return this.#store?.marks.of(change) ?? Symbol();
  }

  /** Handles a message from the node. */
  accept(message: ToSqlIndex): void {
    if (message.kind === "index-changes") this.#addChanges(message.bytes);
    else if (message.kind === "index-end") void this.#turns.run(() => this.#end(undefined));
    else {
      const answer = this.#responses.get(message.requestId);
      this.#responses.delete(message.requestId);
      if (message.answer !== undefined) answer?.resolve(message.answer);
      else answer?.reject(new Error(message.failure));
    }
  }

  /**
   * Brings the index up to date with everything that was applied before the call.
   * @returns false if the index is unusable: other nodes have changes that it lacks, or a build has
   *   just failed
   */
  refresh(): Promise<boolean> {
    if (performance.now() < this.#backoffUntilMs) return Promise.resolve(false);
    // All callers share a refresh that has not started yet.
    this.#refresh ??= this.#guarded(async () => {
      this.#refresh = undefined;
      return this.#catchUp();
    });
    return this.#refresh;
  }

  /**
   * Fetches the rows of the invocations that run on this node, encoded for `readChanges`. It does
   * not wait for a build of the index.
   */
  async readInFlight(): Promise<Uint8Array> {
    return (await this.#request({ ask: "in-flight" })).rows ?? EMPTY;
  }

  /** Pauses the build of the index until `work` has settled, so that `work` gets priority. */
  giveWay(work: Promise<unknown>): void {
    this.#others = work.catch(() => undefined);
  }

  /**
   * Discards the index if a reader's failure shows that its file is corrupt. The next `refresh`
   * rebuilds it.
   * @returns false if the failure has another cause
   */
  async giveUpDamaged(failure: unknown): Promise<boolean> {
    if (!(failure instanceof Error && DAMAGED.test(failure.message))) return false;
    const store = this.#store;
    await this.#turns.run(async () => {
      // Discard the index only once, even if several readers have detected the same corruption.
      if (store !== undefined && this.#store === store) await this.#end(failure);
    });
    return true;
  }

  /** Runs a step exclusively. A failure ends the index, since its contents are uncertain then. */
  #guarded<T>(step: () => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      try {
        return await step();
      } catch (error) {
        if (isOutOfMemoryError(error)) this.#options.onMemoryFull();
        await this.#end(error);
        throw error;
      }
    });
  }

  async #catchUp(): Promise<boolean> {
    const store = this.#store ?? (await this.#begin());
    for (let reads = 0; ; reads++) {
      // Ask the node for the status of running attempts only after at least one partition is
      // indexed, since that status updates existing rows.
      const answer = await this.#takeChanges(this.#complete.size > 0, () => this.#merge(store));
      if (!answer.isWhole) return false;
      this.#pending.mayRepeat = false;
      for (const partitionId of this.#pending.takeResets()) this.#complete.delete(partitionId);
      const missing = answer.partitionIds.filter((id) => !this.#complete.has(id));
      if (missing.length === 0) break;
      // A partition's rows may be invalidated again during the scan, but not for ever.
      if (reads === READ_ATTEMPTS_MAX) return false;
      await this.#read(store, new Set(missing), answer);
    }
    await this.#merge(store);
    this.progress = { ...this.progress, state: "ready" };
    this.newest = undefined;
    return true;
  }

  /**
   * Requests the node's changes, and merges whenever many have arrived, because the node waits for
   * that before it sends more.
   */
  async #takeChanges(withAttempts: boolean, merge: () => Promise<unknown>) {
    const requested = this.#request({ ask: "catch-up", withAttempts });
    for (;;) {
      const full = Promise.withResolvers<undefined>();
      this.#onChanges = () => {
        if (this.#pending.byteCount > WAITING_BYTES_MAX / 2) full.resolve(undefined);
      };
      this.#onChanges();
      const answer = await Promise.race([requested, full.promise]);
      if (answer !== undefined) return answer;
      await merge();
    }
  }

  async #begin(): Promise<SqlIndexStore> {
    const { engine } = this.#options;
    this.progress = { state: "building", part: 0, rows: 0 };
    this.#pending = new PendingChanges();
    this.#complete = new Set();
    const connection = await (await engine()).connect();
    const saved = await this.#openSaved(connection);
    const store = saved?.store ?? (await this.#create(connection));
    this.#store = store;
    this.#saved = saved?.states ?? NO_STATES;
    this.newest = saved === undefined ? new NewestRows() : undefined;
    const { keys } = await this.#request({ ask: "begin", isResumed: saved !== undefined });
    this.#openError =
      keys && (await import("#security/encryption/index")).createFailureDecryptor(keys);
    return store;
  }

  async #create(connection: EngineConnection): Promise<SqlIndexStore> {
    const { paths, tableContext } = this.#options;
    if (!this.#isFile) {
      await connection.run(`ATTACH ':memory:' AS ${SQL_INDEX_DATABASE} (COMPRESS)`);
      const { showError } = this;
      const store = new SqlIndexStore(connection, { ...tableContext, showError }, false);
      await store.create();
      return store;
    }
    const path = paths[this.#beginnings++ % paths.length] ?? "";
    removeDatabaseFiles(path);
    const store = await this.#open(connection, path);
    await store.create();
    return store;
  }

  async #open(connection: EngineConnection, path: string): Promise<SqlIndexStore> {
    // The file is a cache and needs no write-ahead log: merges since the last checkpoint may be
    // lost.
    const options = `RECOVERY_MODE no_wal_writes, ${FILE_LAYOUT}`;
    await connection.run(`ATTACH ${quoteSqlString(path)} AS ${SQL_INDEX_DATABASE} (${options})`);
    const { tableContext, memoryRowsMax, keepsPayloads } = this.#options;
    return new SqlIndexStore(
      connection,
      memoryRowsMax === undefined ? tableContext : { ...tableContext, showError: redactFailure },
      keepsPayloads,
    );
  }

  /**
   * Opens the index file of an earlier process, if that file records which log positions it has
   * reached.
   */
  async #openSaved(connection: EngineConnection): Promise<SavedCopy | undefined> {
    if (this.#beginnings > 0) return undefined;
    for (const [index, path] of this.#options.paths.entries()) {
      if (!existsSync(path)) continue;
      try {
        const store = await this.#open(connection, path);
        const states = await store.resume();
        this.#beginnings = index + 1;
        if (states.size > 0) return { store, states };
      } catch {
        // The file is incomplete, or this version of DuckDB cannot read it. It is deleted below.
      }
      await connection.run(`DETACH DATABASE IF EXISTS ${SQL_INDEX_DATABASE}`);
      removeDatabaseFiles(path);
    }
    return undefined;
  }

  /** Reads the rows of partitions, while their changes are collected. */
  async #read(
    store: SqlIndexStore,
    partitionIds: ReadonlySet<number>,
    { directory, storedIds }: SqlIndexResponse,
  ): Promise<void> {
    if (this.#complete.size === 0) this.progress = { state: "building", part: 0, rows: 0 };
    await store.beginReading();
    this.#found = await store.openFound();
    this.#foundCount = 0;
    this.#restedAtMs = performance.now();
    const wanted = { withInputs: this.#options.keepsPayloads };
    const stored =
      directory === undefined ? undefined : await openStoredInvocationReader(directory, wanted);
    const result: ReadResult = { partitionIds, keptIds: new Set(), states: new Map() };
    try {
      for (const partitionId of this.newest === undefined ? [] : storedIds) {
        for await (const page of stored?.likelyListed(partitionId, Date.now()) ?? []) {
          this.newest?.addStored(page, partitionId);
        }
        if (this.#isFull(store)) await this.#mergeWhileReading(store, result);
      }
      for (const [index, partitionId] of [...partitionIds].entries()) {
        this.progress = { ...this.progress, part: index / partitionIds.size };
        const isStored = stored !== undefined && storedIds.includes(partitionId);
        if (isStored) await this.#readPartition(store, { stored, partitionId }, result);
        else await this.#fetchPartition(store, partitionId, result);
        if (this.#isFull(store)) await this.#mergeWhileReading(store, result);
      }
      // The scan may have picked up invocations that were created while it ran. Merge their pending
      // changes before the scan ends, so that they are not added twice.
      const merge = () => this.#mergeWhileReading(store, result);
      this.#pending.mayRepeat = !(await this.#takeChanges(false, merge)).isWhole;
    } finally {
      this.#found.close();
      this.#found = undefined;
      await stored?.close();
    }
    await this.#mergeWhileReading(store, result);
    this.#saved = NO_STATES;
    const memory = { bytesMax: this.#options.bytesMax, trim: () => this.#trim(WRITTEN_SHARE) };
    await store.endReading([...partitionIds], result, memory);
    for (const partitionId of partitionIds) this.#complete.add(partitionId);
    await this.#checkpoint(store);
  }

  async #fetchPartition(store: SqlIndexStore, partitionId: number, result: ReadResult) {
    for (let isWhole = false; !isWhole;) {
      ({ isWhole } = await this.#request({ ask: "tell-all", partitionId }));
      this.pageCount++;
      await this.#mergeWhileReading(store, result);
    }
  }

  async #mergeWhileReading(store: SqlIndexStore, result: ReadResult): Promise<void> {
    reach(result, await this.#merge(store, result.partitionIds));
  }

  /** Reads all rows, or those that have changed since the index was saved. */
  async #readPartition(
    store: SqlIndexStore,
    {
      stored,
      partitionId,
    }: { readonly stored: StoredInvocationReader; readonly partitionId: number },
    result: ReadResult,
  ): Promise<void> {
    const saved = this.#saved.get(partitionId);
    const changed = saved && (await stored.changedSince(partitionId, saved));
    const read = async (pages: AsyncIterable<readonly StoredIndexRow[]>): Promise<void> => {
      for await (const page of pages) {
        await this.#addFound(page, partitionId);
        if (this.#isFull(store)) await this.#mergeWhileReading(store, result);
      }
    };
    if (changed === undefined) await read(stored.of(partitionId));
    else {
      const invoked = await store.idsInvoked(partitionId);
      const ids = unique([
        ...changed,
        ...invoked.map((id) => invocationIdToBytes(id as InvocationId)),
      ]);
      await store.addStale(ids);
      await read(stored.some(partitionId, ids));
      result.keptIds.add(partitionId);
    }
    const state = await stored.stateOf(partitionId);
    if (state !== undefined) reach(result, new Map([[partitionId, state]]));
  }

  async #addFound(page: readonly StoredIndexRow[], partitionId: number): Promise<void> {
    this.newest?.addStored(page, partitionId);
    for (const { id, status, awaits } of page) {
      const kind = "found";
      this.#found?.add({ kind, id, status, awaits, partitionId, beforeMs: 0, attempt: EMPTY });
      if (++this.#foundCount % TURN_ROWS === 0) await this.#endTurn();
    }
  }

  async #endTurn(): Promise<void> {
    this.progress = { ...this.progress, rows: this.progress.rows + TURN_ROWS };
    this.pageCount++;
    this.#requireMemoryFor(this.progress.rows);
    await new Promise<void>((resolve) => setImmediate(resolve));
    await this.#others;
    if (performance.now() - this.#restedAtMs < INDEX_WORK_SLICE_MS) return;
    await this.#request({ ask: "rest" });
    this.#restedAtMs = performance.now();
  }

  /**
   * Merges the pending changes.
   * @param reading partitions whose rows are being read; their changes are staged until the read
   *   ends
   * @returns the log positions that the staged changes reach
   */
  async #merge(store: SqlIndexStore, reading = NO_PARTITIONS) {
    const { byteCount } = this.#pending;
    this.#pending.byteCount = 0;
    const recent =
      reading.size === 0
        ? NO_CHANGES
        : this.#pending.take((partitionId) => reading.has(partitionId));
    const changes = this.#pending.take((partitionId) => this.#complete.has(partitionId));
    const freeBuffers = this.#pending.takeBuffers();
    await store.mergeRecent(recent.rows);
    await store.merge(changes);
    freeBuffers();
    this.#options.send({ kind: "index-merged", byteCount });
    if (this.#isCheckpointDue(store)) await this.#checkpoint(store);
    this.#trimSoon();
    this.#idleTimer ??= setTimeout(() => this.#becomeIdle(store), IDLE_MS).unref();
    this.#idleTimer.refresh();
    return recent.reached;
  }

  #becomeIdle(store: SqlIndexStore): void {
    const shrink = async (): Promise<void> => {
      if (this.#store !== store) return;
      if (store.unwrittenBytes > 0) await this.#checkpoint(store);
      await this.#trim(IDLE_SHARE);
    };
    this.#guarded(shrink).catch(() => undefined);
  }

  async #checkpoint(store: SqlIndexStore): Promise<void> {
    this.#found?.flush();
    this.#options.send({ kind: "index-saved", places: await store.checkpoint() });
    if (!this.#isFile) this.#requireMemoryFor(await store.countRows());
    await this.#trim(WRITTEN_SHARE);
  }

  #trimSoon(): void {
    const trim = async (): Promise<void> => {
      this.#trimTimer = undefined;
      await this.#trim();
    };
    this.#trimTimer ??= setTimeout(
      () => this.#guarded(trim).catch(() => undefined),
      TRIM_MS,
    ).unref();
  }

  /**
   * Shrinks DuckDB's cache to `share` of the index's memory budget. The caller must hold the lock
   * `#turns`, so that the index does no work meanwhile.
   */
  async #trim(share = 1): Promise<void> {
    const { engine, bytesMax, isQuerying } = this.#options;
    if (!this.#isFile) return;
    const opened = await engine();
    if (isQuerying()) this.#trimSoon();
    else await opened.trim(Math.ceil(bytesMax * share));
  }

  #isCheckpointDue({ unwrittenBytes }: SqlIndexStore): boolean {
    // An in-memory index allows only a quarter of its budget for rows that await a checkpoint,
    // since it needs the rest for the compressed rows.
    const bytesMax = this.#options.bytesMax * (this.#isFile ? UNWRITTEN_SHARE : 1 / 4);
    return unwrittenBytes > Math.min(bytesMax, UNWRITTEN_BYTES_MAX);
  }

  #isFull(store: SqlIndexStore): boolean {
    return this.#isMuchWaiting || this.#isCheckpointDue(store);
  }

  #requireMemoryFor(rowCount: number): void {
    const { memoryRowsMax = 0 } = this.#options;
    if (!this.#isFile && rowCount > memoryRowsMax) throw TOO_LARGE;
  }

  get #isMuchWaiting(): boolean {
    const { rowCount, byteCount } = this.#pending;
    return rowCount > WAITING_ROWS_MAX || byteCount > WAITING_BYTES_MAX;
  }

  #addChanges(bytes: Uint8Array): void {
    this.newest?.addChanges(bytes);
    this.#pending.add(bytes, (row) => this.#found?.add(row));
    this.#onChanges?.();
    const store = this.#store;
    const isDue = this.#isMuchWaiting && this.progress.state === "ready";
    if (!isDue || this.#isMergeDue || store === undefined) return;
    this.#isMergeDue = true;
    const merge = async (): Promise<void> => {
      this.#isMergeDue = false;
      if (this.#store === store) await this.#merge(store);
    };
    this.#guarded(merge).catch(() => undefined);
  }

  async #end(error: unknown): Promise<void> {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = undefined;
    // A new build may start right away if the index outgrew its memory, had been ready, or was
    // resumed from a file that may be at fault. After other failures the index backs off.
    const isTooLarge = !this.#isFile && (error === TOO_LARGE || isOutOfMemoryError(error));
    if (isTooLarge) this.#isFile = true;
    const mayBeginAgain = isTooLarge || this.progress.state === "ready" || this.#saved.size > 0;
    if (error !== undefined && !mayBeginAgain)
      this.#backoffUntilMs = performance.now() + BACKOFF_MS;
    this.progress = { state: "off", part: 0, rows: 0 };
    this.newest = undefined;
    const store = this.#store;
    this.#store = undefined;
    this.#refresh = undefined;
    this.#saved = NO_STATES;
    this.#pending = new PendingChanges();
    const reason = error instanceof Error ? error.message : undefined;
    this.#options.send({ kind: "index-ended", reason });
    if (store === undefined) return;
    store.close();
    await (await this.#options.engine()).drop(SQL_INDEX_DATABASE).catch(() => undefined);
    for (const path of this.#options.paths) removeDatabaseFiles(path);
  }

  #request(request: SqlIndexRequest): Promise<SqlIndexResponse> {
    const requestId = ++this.#lastRequestId;
    const answer = Promise.withResolvers<SqlIndexResponse>();
    this.#responses.set(requestId, answer);
    this.#options.send({ kind: "index-request", requestId, request });
    return answer.promise;
  }
}
