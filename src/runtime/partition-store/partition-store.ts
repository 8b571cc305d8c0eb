import type { InvocationId } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { DigestSlice, PartitionRule, PartitionState } from "#core/state-machine/index";
import type { WriteBatch } from "#engine";
import { CacheMissSignal, type MissingRows } from "./cache/miss.ts";
import { tablePrefixes } from "./keys.ts";
import { CurrentMetadata } from "./metadata/current-metadata.ts";
import { type BackupCutPosition, MetadataRows } from "./metadata/partition-metadata.ts";
import { ReplicaRollbacks } from "./metadata/replica-rollbacks.ts";
import { ReplicaReader } from "./reads/replica-reader.ts";
import { AuditRows } from "./rows/audit-rows.ts";
import { ObjectCatalogueRows } from "./rows/catalogue-rows.ts";
import { ChangeFeedRows } from "./rows/change-rows.ts";
import { EndedRequests } from "./rows/ended-requests.ts";
import { FlowRows } from "./rows/flow-rows.ts";
import { callGroupRows } from "./rows/group-rows.ts";
import { InvocationRows } from "./rows/invocation-rows.ts";
import type { JournalRows } from "./rows/journal-rows.ts";
import { LimitRows } from "./rows/limit-rows.ts";
import { ObjectRows } from "./rows/object-rows.ts";
import { OutboxRows } from "./rows/outbox-rows.ts";
import { RememberedReplyRows } from "./rows/reply-rows.ts";
import { ScheduleRows } from "./rows/schedule-rows.ts";
import { DeliveredSequenceRows, producerRows } from "./rows/sender-rows.ts";
import { ResponseSinkPageRows } from "./rows/sink-page-rows.ts";
import { SleepPageRows } from "./rows/sleep-page-rows.ts";
import { StreamRows } from "./rows/stream-rows.ts";
import { TimerRows } from "./rows/timer-rows.ts";
import { PartitionTables } from "./scans.ts";
import type { PartitionStoreOptions } from "./store-options.ts";
import type { RecordObservers, TableWatcher } from "./table-watcher.ts";
import { type RowAssertion, rowAssertion } from "./tables/row-assertion.ts";
import { type TableContext, TableRegistry } from "./tables/table-registry.ts";
import { UndoLog } from "./tables/undo-log.ts";

/**
 * The caches evict rows (`trim`) once per this many log records, since visiting all caches after
 * each record is too slow. Large records cause a flush, which also evicts.
 */
const TRIM_RECORDS = 64;

/**
 * All tables of one partition.
 *
 * Changes stay in memory until a flush writes all of them, with the index of the last applied
 * record, in one atomic batch. So the engine always holds the state after some record. Losing later
 * changes is harmless, since the log still has their records.
 *
 * The processor applies a record to the tables, and then calls `commitRecord`. If a table throws
 * `CacheMissSignal`, it calls `rollBackRecord`, loads the missing rows, and applies the record
 * again.
 */
export class PartitionStore implements PartitionState, RecordObservers {
  readonly partitionId: number;
  /** Reads what this store has written to the engine, until `close`. */
  readonly reader: ReplicaReader;
  readonly invocations: InvocationRows;
  readonly journals: JournalRows;
  readonly objects: ObjectRows;
  readonly sinkPages: ResponseSinkPageRows;
  readonly sleepPages: SleepPageRows;
  readonly schedules: ScheduleRows;
  readonly timers: TimerRows;
  readonly outbox: OutboxRows;
  readonly deliveries: DeliveredSequenceRows;
  readonly producers: PartitionState["producers"];
  readonly flow: FlowRows;
  readonly limits: LimitRows;
  readonly groups: PartitionState["groups"];
  readonly streams: StreamRows;
  readonly catalogue: ObjectCatalogueRows;
  readonly replies: RememberedReplyRows;
  readonly endedRequests: EndedRequests;
  readonly audit: AuditRows;
  readonly changes: ChangeFeedRows;
  /** Types of the journal entries that the current record has appended. The caller empties it. */
  readonly appendedTypes: number[] = [];
  /** If set, collects the ids of the invocations that log records change. */
  changedIds: Set<InvocationId> | undefined;
  /** Notified of the changes that records make, while this replica produces trace spans. */
  watcher: TableWatcher | undefined;
  readonly #options: PartitionStoreOptions;
  readonly #assert: RowAssertion;
  readonly #undo = new UndoLog();
  readonly #tables = new TableRegistry();
  readonly #metadata: CurrentMetadata;
  readonly #metadataRows: MetadataRows;
  readonly #rollbacks: ReplicaRollbacks;
  /** The applied index in the batch that is being written; undefined between writes. */
  #collectedIndex: number | undefined;
  /** Kept outside the metadata row until a flush, since every record changes it. */
  #appliedIndex = 0;
  #writtenIndex = 0;
  /** True while a log record that was undone after a cache miss waits to be applied again. */
  #isRecordWaiting = false;

  /** Opens the tables, and loads those that stay in memory. */
  static async open(options: PartitionStoreOptions): Promise<PartitionStore> {
    const store = new PartitionStore(options);
    await store.#load(options);
    return store;
  }

  private constructor(options: PartitionStoreOptions) {
    const { engine, partitionId, budgets } = options;
    this.partitionId = partitionId;
    this.#options = options;
    this.reader = new ReplicaReader(engine, partitionId);
    this.#assert = rowAssertion(partitionId, "record");
    this.#metadata = new CurrentMetadata(partitionId, this.#undo);
    this.#metadataRows = new MetadataRows(tablePrefixes(partitionId));
    this.#rollbacks = new ReplicaRollbacks(engine, partitionId);
    const context: TableContext = {
      partitionId,
      budgets,
      reader: this.reader,
      undo: this.#undo,
      metadata: this.#metadata,
      tables: this.#tables,
    };
    this.invocations = new InvocationRows(context, options, this);
    this.journals = this.invocations.journals;
    this.objects = new ObjectRows(context);
    this.sinkPages = new ResponseSinkPageRows(context);
    this.sleepPages = new SleepPageRows(context);
    this.schedules = new ScheduleRows(context);
    this.timers = new TimerRows(context);
    this.outbox = new OutboxRows(context);
    this.deliveries = new DeliveredSequenceRows(context);
    this.producers = producerRows(context);
    this.flow = new FlowRows(context);
    this.limits = new LimitRows(context, this.invocations, (id) => this.isLocal(id));
    this.groups = callGroupRows(context);
    this.streams = new StreamRows(context);
    this.catalogue = new ObjectCatalogueRows(context);
    this.replies = new RememberedReplyRows(context);
    this.endedRequests = new EndedRequests(context);
    this.audit = new AuditRows(context);
    this.changes = new ChangeFeedRows(context);
  }

  async #load({ engine }: PartitionStoreOptions): Promise<void> {
    await this.#rollbacks.load();
    this.#metadata.row = await this.#metadataRows.read(engine, this.partitionId);
    this.#appliedIndex = this.#metadata.row.appliedIndex;
    this.#writtenIndex = this.appliedIndex;
    this.begin(this.appliedIndex + 1);
    await this.#tables.load(engine);
  }

  /** Ends all reads of the engine, and wakes the readers of streams. No record may follow. */
  close(): void {
    this.reader.close();
    this.streams.wakeAll();
  }

  // --- applying records -----------------------------------------------------------------------

  /** Log index of the last applied record. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Log index up to which the engine holds everything, though perhaps not durably. */
  get writtenIndex(): number {
    return this.#writtenIndex;
  }

  /** Keeps the changes of the record at `index`, which has been applied. */
  commitRecord(index: number): void {
    this.#assert(index > this.appliedIndex, "records are applied once and in their order", index);
    this.#undo.clear();
    this.invocations.retained.commitRecord();
    this.invocations.paused.commitRecord();
    this.invocations.journals.policyPauses.commitRecord();
    this.invocations.retries.commitRecord();
    const hasLoaded = this.#isRecordWaiting;
    this.#isRecordWaiting = false;
    this.#setAppliedIndex(index);
    if (hasLoaded || index % TRIM_RECORDS === 0) this.trim();
  }

  /** Moves the applied index past log entries that do not change the tables. */
  advance(index: number): void {
    this.#assert(index >= this.appliedIndex, "the log only goes forward", index);
    if (index > this.appliedIndex) this.#setAppliedIndex(index);
  }

  #setAppliedIndex(appliedIndex: number): void {
    this.#appliedIndex = appliedIndex;
    this.#metadata.isDirty = true;
    this.begin(appliedIndex + 1);
  }

  /**
   * Prepares for the log record at `index`. If the replica lost records before it in a rollback,
   * outbox sequence numbers skip ahead, past any that those records may have used.
   */
  begin(index: number): void {
    const { outboxSequence: last } = this.#metadata.row;
    const outboxSequence = this.#rollbacks.lastBefore(index, last);
    if (outboxSequence > last) this.#metadata.set({ outboxSequence });
  }

  /** Durably records a rollback: other replicas had records after `index`, which are lost. */
  async recordRollback(index: number, timeMs: number): Promise<void> {
    const { writtenIndex } = this;
    await this.#rollbacks.add(index, {
      timeMs,
      last: this.#metadata.row.outboxSequence,
      writtenIndex,
    });
    this.begin(this.appliedIndex + 1);
  }

  rollBackRecord(): void {
    this.appendedTypes.length = 0;
    this.#undo.rollBack();
    this.invocations.retained.rollBackRecord();
    this.invocations.paused.rollBackRecord();
    this.invocations.journals.policyPauses.rollBackRecord();
    this.invocations.retries.rollBackRecord();
    this.#isRecordWaiting = true;
  }

  /**
   * Returns the data to load before the record is applied again, or undefined if the error is not a
   * miss.
   */
  missingOf(error: unknown): MissingRows | undefined {
    return error instanceof CacheMissSignal ? error.missing : undefined;
  }

  /**
   * Evicts rows that were not used lately. Does nothing while a log record waits to be applied
   * again after a cache miss.
   */
  trim(): void {
    if (!this.#isRecordWaiting) this.#tables.trim();
  }

  // --- reading --------------------------------------------------------------------------------

  /** Runs a query on the state, after loading the rows that it needs. Contents are decrypted. */
  read<T>(query: (state: PartitionState) => T): T | Promise<T> {
    const { readable } = this.#options;
    return this.readStored(readable ? (state) => query(readable(state)) : query);
  }

  /** Like `read`, but without decrypting contents. */
  readStored<T>(query: (state: PartitionState) => T): T | Promise<T> {
    return this.#answer(query, false);
  }

  /** Returns whether a query finds all its rows in memory. It loads none. */
  isCached(query: () => unknown): boolean {
    try {
      query();
      return true;
    } catch (error) {
      if (this.missingOf(error) === undefined) throw error;
      return false;
    }
  }

  #answer<T>(query: (state: PartitionState) => T, hasLoaded: boolean): T | Promise<T> {
    try {
      const answer = query(this);
      this.#assert(this.#undo.isEmpty, "only records change the tables", this.appliedIndex);
      if (hasLoaded) this.trim();
      return answer;
    } catch (error) {
      const missing = this.missingOf(error);
      if (missing === undefined) throw error;
      return missing.load().then(() => this.#answer(query, true));
    }
  }

  /**
   * Returns the scopes that this partition's objects and workflows use, or undefined if there are
   * too many.
   */
  async scopes(flush: () => Promise<void>): Promise<ReadonlySet<string> | undefined> {
    const tables = new PartitionTables(this.reader, this.partitionId);
    const scopes = await this.objects.scopes.read(async function* names() {
      await flush();
      yield* tables.instances();
    });
    if (this.objects.scopes.isUnwritten) this.requireWrite();
    return scopes;
  }

  // --- flushing -------------------------------------------------------------------------------

  /** Rows that wait for the next flush; 0 if there is nothing to write. */
  get dirtyCount(): number {
    return this.#tables.dirtyCount + (this.#metadata.isDirty ? 1 : 0);
  }

  /** Forces the next flush to write to the engine, even if nothing has changed. */
  requireWrite(): void {
    this.#metadata.isDirty = true;
  }

  /** Moves all changes into the batch. Call `flushed` when the batch is written. */
  collect(batch: WriteBatch): void {
    const { appliedIndex } = this;
    this.#assert(this.#undo.isEmpty, "what is written is the state after a record", appliedIndex);
    const isAlone = this.#collectedIndex === undefined;
    this.#assert(isAlone, "one write of a partition is under way at a time", appliedIndex);
    const format = this.#options.format();
    this.#tables.collect(batch, formatAllows(format, "side-notes"));
    this.#metadata.set({ appliedIndex });
    this.#metadataRows.write(batch, this.#metadata.row, formatAllows(format, "own-rules"));
    this.#metadata.isDirty = false;
    this.#collectedIndex = appliedIndex;
    const { partitionId, follower } = this.#options;
    follower?.onCollected(batch, { partitionId, from: this.#writtenIndex, to: appliedIndex });
  }

  flushed(): void {
    this.#writtenIndex = this.#collectedIndex ?? this.#writtenIndex;
    this.#collectedIndex = undefined;
    this.#tables.flushed();
  }

  // --- partition-wide state -------------------------------------------------------------------

  isLocal(id: InvocationId): boolean {
    return this.#options.isLocal(id);
  }

  nextSequence(): number {
    const sequence = this.#metadata.row.sequence + 1;
    this.#metadata.change({ sequence });
    return sequence;
  }

  rules(): readonly PartitionRule[] {
    return this.#metadata.row.rules;
  }

  setRules(rules: readonly PartitionRule[]): void {
    this.#metadata.change({ rules });
    this.flow.onRulesChanged();
  }

  get digestSlice(): DigestSlice | undefined {
    return this.#metadata.row.digestSlice;
  }

  setDigestSlice(digestSlice: DigestSlice): void {
    this.#metadata.change({ digestSlice });
  }

  get cut(): BackupCutPosition | undefined {
    return this.#metadata.row.cut;
  }

  passCut(number: number, index: number): void {
    if (number > (this.cut?.number ?? 0)) this.#metadata.change({ cut: { number, index } });
  }
}
