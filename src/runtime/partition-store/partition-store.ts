import type {
  InvocationId,
  InvocationResult,
  InvocationStatus,
  JournalEntry,
  ResponseSink,
  ScheduleStatus,
} from "#core/model/index";
import { allows } from "#core/records/formats";
import type { StoredSinkPage } from "#core/records/row-codec";
import type {
  AnyTimer,
  InboxItem,
  JournalIndex,
  JournalView,
  LimitWaiter,
  OutboxMessage,
  PartitionReply,
  PartitionRule,
  PartitionState,
  PromiseStatus,
  QueuedItem,
  RememberedReply,
  StoredEvent,
} from "#core/state-machine/index";
import type { WriteBatch } from "#engine";
import type { EndedRequests } from "./ended-requests.ts";
import { EventTable } from "./event-table.ts";
import { type Cut, type Facts, FactsRows, INITIAL_FACTS } from "./facts.ts";
import { invocationFormat, isResting, scheduleFormat, sinkPageFormat } from "./formats.ts";
import { IndexTables } from "./index-tables.ts";
import { InstanceTables } from "./instance-tables.ts";
import { JournalTable } from "./journal-table.ts";
import { tablePrefixes } from "./keys.ts";
import { type Missing, MissSignal } from "./miss.ts";
import { OutboxTable } from "./outbox-table.ts";
import { ResidentTables } from "./resident-tables.ts";
import { RetainedCount } from "./retained-count.ts";
import { type RowAssertion, rowAssertion } from "./row-assertion.ts";
import { RowTable } from "./row-table.ts";
import { PartitionTables } from "./scans.ts";
import { ScheduleSets } from "./schedule-sets.ts";
import { SetBacks } from "./set-backs.ts";
import type { PartitionStoreOptions } from "./store-options.ts";
import type { TableWatcher } from "./table-watcher.ts";
import { UndoLog } from "./undo-log.ts";
import type { CachedTable, WrittenTable } from "./written-table.ts";

/**
 * All tables of one partition.
 *
 * Changes stay in memory until a flush writes all of them, with the index of the last applied
 * record, in one atomic batch: what the engine holds is always the state after some record.
 * Losing the rest is harmless, since the log still has it.
 */
export class PartitionStore implements PartitionState {
  readonly partitionId: number;
  readonly endedRequests: EndedRequests;
  readonly producers: PartitionState["producers"];
  readonly audit: ResidentTables["audit"];
  readonly changes: ResidentTables["changes"];
  /** Types of the journal entries of the record that is being applied; the caller empties it. */
  readonly appendedTypes: number[] = [];
  /** Takes the invocations that records change, if anybody wants to know. */
  changedIds: Set<InvocationId> | undefined;
  /** Hears what records write, while this replica makes spans. */
  watcher: TableWatcher | undefined;
  readonly scheduleSets = new ScheduleSets();
  readonly retained = new RetainedCount();
  readonly #options: PartitionStoreOptions;
  readonly #assert: RowAssertion;
  readonly #assertSequence: RowAssertion;
  readonly #undo = new UndoLog();
  readonly #prefixes: ReturnType<typeof tablePrefixes>;
  readonly #invocations: RowTable<InvocationStatus>;
  readonly #journals: JournalTable;
  readonly #instances: InstanceTables;
  readonly #sinkPages: RowTable<StoredSinkPage>;
  readonly #schedules: RowTable<ScheduleStatus>;
  readonly #events: EventTable;
  readonly #indexes: IndexTables;
  readonly #outbox: OutboxTable;
  readonly #resident: ResidentTables;
  readonly #cached: readonly CachedTable[];
  readonly #written: readonly WrittenTable[];
  readonly #factsRows: FactsRows;
  readonly #setBacks: SetBacks;
  #facts: Facts = INITIAL_FACTS;
  #factsChanged = false;
  /** Index that the write under way will bring; undefined if there is none. */
  #collectedIndex: number | undefined;
  #writtenIndex = 0;
  /** A record was taken back, and is applied again with what was missing. */
  #isRecordWaiting = false;

  /** Reads what has to be in memory. */
  static async open(options: PartitionStoreOptions): Promise<PartitionStore> {
    const store = new PartitionStore(options);
    await store.#load(options);
    return store;
  }

  private constructor(options: PartitionStoreOptions) {
    const { engine, partitionId, rooms, follower } = options;
    const undo = this.#undo;
    this.partitionId = partitionId;
    this.#options = options;
    this.#assert = rowAssertion(partitionId, "record");
    this.#assertSequence = rowAssertion(partitionId, "sequence");
    this.#prefixes = tablePrefixes(partitionId);
    this.#factsRows = new FactsRows(this.#prefixes);
    const takeJournal = (id: InvocationId) =>
      allows(options.format(), "ended-journals") ? this.#journals.takeShort(id) : undefined;
    const invocations = invocationFormat(partitionId, rooms, { follower, takeJournal });
    this.#invocations = new RowTable(invocations, engine, undo);
    this.#journals = new JournalTable(this.#prefixes, {
      reader: engine,
      undo,
      assert: rowAssertion(partitionId, "journal"),
      room: rooms.journals,
      entriesRoom: rooms.entries,
    });
    this.#instances = new InstanceTables({ partitionId, rooms, reader: engine, undo });
    this.#sinkPages = new RowTable(sinkPageFormat(partitionId), engine, undo);
    this.#schedules = new RowTable(scheduleFormat(partitionId, this.scheduleSets), engine, undo);
    this.#events = new EventTable(partitionId, undo);
    this.#indexes = new IndexTables(partitionId, undo);
    this.#outbox = new OutboxTable(partitionId, undo);
    this.#resident = new ResidentTables(partitionId, undo);
    this.endedRequests = this.#resident.endedRequests;
    this.producers = this.#resident.producers;
    this.audit = this.#resident.audit;
    this.changes = this.#resident.changes;
    const cached = [this.#invocations, this.#journals, this.#instances];
    this.#cached = [...cached, this.#sinkPages, this.#schedules, this.changes];
    const { invoked, timer, expiry } = this.#indexes;
    const writeOnly = [this.#events, invoked, this.#outbox, this.audit.entries];
    this.#written = [...this.#cached, ...writeOnly, timer, expiry];
    this.#setBacks = new SetBacks(engine, partitionId);
  }

  // --- the record that is being applied -------------------------------------------------------

  /** Log index of the last applied record. */
  get appliedIndex(): number {
    return this.#facts.appliedIndex;
  }

  /** Log index up to which the engine holds everything, though perhaps not durably. */
  get writtenIndex(): number {
    return this.#writtenIndex;
  }

  /** Numbers of the last outbox message, and of the last one that is known to have arrived. */
  get outboxNumbers(): Pick<Facts, "outboxSequence" | "outboxTruncatedTo"> {
    return this.#facts;
  }

  /** The record at `index` is applied: its changes stay. */
  commitRecord(index: number): void {
    this.#assert(index > this.appliedIndex, "records are applied once and in their order", index);
    this.#undo.clear();
    this.retained.commitRecord();
    this.#isRecordWaiting = false;
    this.#setAppliedIndex(index);
    this.trim();
  }

  /** The log has come to `index`; behind the last record is nothing that changes the tables. */
  advance(index: number): void {
    this.#assert(index >= this.appliedIndex, "the log only goes forward", index);
    if (index > this.appliedIndex) this.#setAppliedIndex(index);
  }

  #setAppliedIndex(appliedIndex: number): void {
    this.#setFacts({ appliedIndex });
    this.begin(appliedIndex + 1);
  }

  /** Tells which record is applied next: numbers may begin anew there. */
  begin(index: number): void {
    const { outboxSequence: last } = this.#facts;
    const outboxSequence = this.#setBacks.lastBefore(index, last);
    if (outboxSequence > last) this.#setFacts({ outboxSequence });
  }

  /** Notes durably that other replicas had more behind an index, and that it is lost. */
  async noteSetBack(index: number, timeMs: number): Promise<void> {
    const { writtenIndex } = this;
    await this.#setBacks.add(index, { timeMs, last: this.#facts.outboxSequence, writtenIndex });
    this.begin(this.appliedIndex + 1);
  }

  rollBackRecord(): void {
    this.appendedTypes.length = 0;
    this.#undo.rollBack();
    this.retained.rollBackRecord();
    this.#isRecordWaiting = true;
  }

  /** What to load before the record is applied again; undefined for any other error. */
  missingOf(error: unknown): Missing | undefined {
    return error instanceof MissSignal ? error.missing : undefined;
  }

  /** Answers a question about the state, after loading what it needs. */
  read<T>(question: (state: PartitionState) => T): T | Promise<T> {
    const { readable } = this.#options;
    return this.readStored(readable ? (state) => question(readable(state)) : question);
  }

  /** The same with contents as they are stored. */
  readStored<T>(question: (state: PartitionState) => T): T | Promise<T> {
    try {
      const answer = question(this);
      this.#assert(this.#undo.isEmpty, "only records change the tables", this.appliedIndex);
      this.trim();
      return answer;
    } catch (error) {
      const missing = this.missingOf(error);
      if (missing === undefined) throw error;
      return missing.load().then(() => this.readStored(question));
    }
  }

  /** Lets go of what was not used lately, unless a record needs what it has brought in. */
  trim(): void {
    if (this.#isRecordWaiting) return;
    for (const table of this.#cached) table.trim();
  }

  /** Brings the statuses of invocations into memory, with one read for all that are not. */
  loadInvocations(ids: readonly InvocationId[]): Promise<void> {
    return this.#invocations.loadMissing(ids);
  }

  expectInvocations(ids: readonly InvocationId[]): void {
    this.#invocations.require(ids);
  }

  isInvocationLoaded(id: InvocationId): boolean {
    return this.#invocations.isLoaded(id);
  }

  /** An invocation as it is, if the engine holds it in some form, and it is in memory. */
  storedInvocation(id: InvocationId): InvocationStatus | undefined {
    return this.#invocations.storedValue(id);
  }

  /** Scopes of all keyed instances; undefined if there are too many. */
  async scopes(flush: () => Promise<void>): Promise<ReadonlySet<string> | undefined> {
    const tables = new PartitionTables(this.#options.engine, this.partitionId);
    const scopes = await this.#instances.scopes.read(async function* names() {
      await flush();
      yield* tables.instances();
    });
    if (this.#instances.scopes.isUnwritten) this.requireWrite();
    return scopes;
  }

  /** States that nothing is stored under an id, such as one minted from fresh randomness. */
  markFresh(id: InvocationId): void {
    this.#invocations.markAbsent(id);
  }

  // --- flushing -------------------------------------------------------------------------------

  /** Rows that wait for the next flush; 0 if there is nothing to write. */
  get dirtyCount(): number {
    const rows = this.#written.reduce((sum, table) => sum + table.dirtyCount, 0);
    return rows + (this.#factsChanged ? 1 : 0);
  }

  /** Lets the next flush write, whether anything has changed or not. */
  requireWrite(): void {
    this.#factsChanged = true;
  }

  /** Moves all changes into the batch. Call `flushed` when the batch is written. */
  collect(batch: WriteBatch): void {
    const { appliedIndex } = this.#facts;
    this.#assert(this.#undo.isEmpty, "what is written is the state after a record", appliedIndex);
    const isAlone = this.#collectedIndex === undefined;
    this.#assert(isAlone, "one write of a partition is under way at a time", appliedIndex);
    const format = this.#options.format();
    for (const table of this.#written) table.collect(batch, allows(format, "side-notes"));
    this.#resident.collect(batch);
    this.#factsRows.write(batch, this.#facts, allows(format, "own-rules"));
    this.#factsChanged = false;
    this.#collectedIndex = appliedIndex;
    const { partitionId, follower } = this.#options;
    follower?.onCollected(batch, { partitionId, from: this.#writtenIndex, to: appliedIndex });
  }

  flushed(): void {
    this.#writtenIndex = this.#collectedIndex ?? this.#writtenIndex;
    this.#collectedIndex = undefined;
    for (const table of this.#cached) table.flushed();
  }

  async #load({ engine }: PartitionStoreOptions): Promise<void> {
    await this.#setBacks.load();
    this.#facts = await this.#factsRows.read(engine, this.partitionId);
    this.#writtenIndex = this.#facts.appliedIndex;
    this.begin(this.appliedIndex + 1);
    await this.#instances.open(engine);
    await this.#resident.load(engine);
  }

  // --- PartitionState -------------------------------------------------------------------------

  isLocal(id: InvocationId): boolean {
    return this.#options.isLocal(id);
  }

  invocation(id: InvocationId): InvocationStatus | undefined {
    return this.#invocations.get(id);
  }

  putInvocation(id: InvocationId, status: InvocationStatus): void {
    const before = this.#invocations.get(id);
    this.#indexes.noteStatus(id, before, status);
    this.retained.note(before?.kind, status.kind);
    this.watcher?.onPut(id, before, status);
    this.#invocations.put(id, status);
    this.changedIds?.add(id);
    if (status.kind !== "completed") return;
    this.#journals.release(id);
    this.#invocations.release(id);
  }

  deleteInvocation(id: InvocationId, result?: InvocationResult): void {
    const before = this.#invocations.get(id);
    this.#indexes.noteStatus(id, before);
    this.retained.note(before?.kind, undefined);
    this.watcher?.onDelete(id, before, result);
    this.#invocations.delete(id);
    this.changedIds?.add(id);
  }

  createJournal(id: InvocationId): void {
    this.#journals.create(id);
  }

  appendJournal(id: InvocationId, index: number, entry: JournalEntry): void {
    this.appendedTypes.push(entry.type);
    this.watcher?.onEntry(id, index, entry);
    this.#journals.append(id, index, entry);
  }

  journalIndex(id: InvocationId): JournalIndex {
    return this.#journals.index(id);
  }

  journal(id: InvocationId): JournalView {
    return this.#journals.view(id);
  }

  isJournalLoaded(id: InvocationId): boolean {
    return this.#journals.isLoaded(id);
  }

  deleteJournal(id: InvocationId, length: number): void {
    this.#journals.delete(id, length);
  }

  appendEvent(id: InvocationId, index: number, event: StoredEvent): void {
    this.#events.append(id, index, event);
  }

  deleteEvents(id: InvocationId, count: number): void {
    this.#events.removeAll(id, count);
  }

  lock(instance: string): InvocationId | undefined {
    return this.#instances.lock(instance);
  }

  setLock(instance: string, owner: InvocationId | undefined): void {
    this.#instances.setLock(instance, owner);
  }

  /** Brings keyed instances into memory, with one read for all that are not. */
  loadInstances(instances: readonly string[]): Promise<void> {
    return this.#instances.load(instances);
  }

  isInstanceLoaded(instance: string): boolean {
    return this.#instances.isLoaded(instance);
  }

  inbox(instance: string, countMax?: number): ReadonlyMap<number, InboxItem> {
    return this.#instances.inbox(instance, countMax);
  }

  inboxHead(instance: string): QueuedItem | undefined {
    return this.#instances.inboxHead(instance);
  }

  addInboxItem(instance: string, sequence: number, item: InboxItem): void {
    this.#assertFresh(sequence);
    this.#instances.addInboxItem(instance, sequence, item);
  }

  removeInboxItem(instance: string, sequence: number): void {
    this.#instances.removeInboxItem(instance, sequence);
  }

  stateValue(instance: string, key: string): Uint8Array | undefined {
    return this.#instances.stateValue(instance, key);
  }

  stateValues(instance: string): ReadonlyMap<string, Uint8Array> {
    return this.#instances.stateValues(instance);
  }

  setStateValue(instance: string, key: string, value: Uint8Array | undefined): void {
    this.#instances.setStateValue(instance, key, value);
  }

  clearState(instance: string): void {
    this.#instances.clearState(instance);
  }

  promise(instance: string, key: string): PromiseStatus | undefined {
    return this.#instances.promise(instance, key);
  }

  promises(instance: string): ReadonlyMap<string, PromiseStatus> {
    return this.#instances.promises(instance);
  }

  setPromise(instance: string, key: string, promise: PromiseStatus): void {
    this.#instances.setPromise(instance, key, promise);
  }

  clearPromises(instance: string): void {
    this.#instances.clearPromises(instance);
  }

  sinkPage(page: number): readonly ResponseSink[] {
    const stored = this.#sinkPages.get(`${page}`);
    const isThere = stored !== undefined;
    this.#assertSequence(isThere, "a page of sinks is there until it is answered", page);
    return (stored as StoredSinkPage).sinks;
  }

  addSinkPage(page: number, sinks: readonly ResponseSink[]): void {
    // The number is new, so that nothing is stored under it.
    this.#assertFresh(page);
    this.#sinkPages.markAbsent(`${page}`);
    this.#sinkPages.put(`${page}`, { sinks });
  }

  deleteSinkPage(page: number): void {
    this.#sinkPages.delete(`${page}`);
  }

  /** Brings schedules into memory, with one read for all that are not. */
  loadSchedules(ids: readonly InvocationId[]): Promise<void> {
    return this.#schedules.loadMissing(ids);
  }

  schedule(id: InvocationId): ScheduleStatus | undefined {
    return this.#schedules.get(id);
  }

  putSchedule(id: InvocationId, status: ScheduleStatus): void {
    this.#schedules.put(id, status);
    if (isResting(status)) this.#schedules.release(id);
  }

  deleteSchedule(id: InvocationId): void {
    this.#schedules.delete(id);
  }

  calledUpToMs(): number {
    return this.#facts.schedulesCalledUpToMs ?? 0;
  }

  noteDueCall(dueMs: number): void {
    if (dueMs > this.calledUpToMs()) this.#changeFacts({ schedulesCalledUpToMs: dueMs });
  }

  purgedUpToMs(): number | undefined {
    return this.#facts.purgedUpToMs;
  }

  notePurge(createdAtMs: number): void {
    this.#changeFacts({ purgedUpToMs: Math.max(createdAtMs, this.purgedUpToMs() ?? 0) });
  }

  addTimer(timer: AnyTimer): void {
    this.#indexes.addTimer(timer);
  }

  removeTimer(timer: AnyTimer): void {
    this.#indexes.removeTimer(timer);
  }

  addOutboxMessage(outgoing: OutboxMessage): number {
    const sequence = this.#facts.outboxSequence + 1;
    this.#changeFacts({ outboxSequence: sequence });
    this.#outbox.append(sequence, outgoing);
    return sequence;
  }

  truncateOutbox(upTo: number): void {
    this.#outbox.truncate(this.#facts, upTo);
    if (upTo > this.#facts.outboxTruncatedTo) this.#changeFacts({ outboxTruncatedTo: upTo });
  }

  get cut(): Cut | undefined {
    return this.#facts.cut;
  }

  passCut(number: number, index: number): void {
    if (number > (this.cut?.number ?? 0)) this.#changeFacts({ cut: { number, index } });
  }

  deduplicationSequence(producer: number): number {
    return this.#resident.deduplication.get(producer) ?? 0;
  }

  setDeduplicationSequence(producer: number, sequence: number): void {
    this.#resident.deduplication.set(producer, sequence);
  }

  rememberedReply(deduplicationId: string): PartitionReply | undefined {
    return this.#resident.requests.reply(deduplicationId);
  }

  rememberReply(logIndex: number, remembered: RememberedReply): void {
    this.#resident.requests.add(logIndex, remembered);
  }

  nextSequence(): number {
    const sequence = this.#facts.sequence + 1;
    this.#changeFacts({ sequence });
    return sequence;
  }

  /** Queues are in the order of their numbers only if each gets the newest one. */
  #assertFresh(sequence: number): void {
    const isNewest = sequence === this.#facts.sequence;
    this.#assertSequence(isNewest, "a row gets its number when it is added", sequence);
  }

  rules(): readonly PartitionRule[] {
    return this.#facts.rules;
  }

  setRules(rules: readonly PartitionRule[]): void {
    this.#changeFacts({ rules });
    this.#resident.waiters.noteRules();
  }

  #changeFacts(change: Partial<Facts>): void {
    const before = this.#facts;
    this.#setFacts(change);
    this.#undo.push(() => {
      this.#facts = before;
    });
  }

  #setFacts(change: Partial<Facts>): void {
    this.#facts = { ...this.#facts, ...change };
    this.#factsChanged = true;
  }

  slotsInUse(path: string): number {
    return this.#resident.slots.get(path) ?? 0;
  }

  setSlotsInUse(path: string, count: number): void {
    this.#resident.slots.set(path, count === 0 ? undefined : count);
    this.#resident.waiters.noteSlots(path);
  }

  firstLimitWaiter(
    hasCapacity: (path: string) => boolean,
    scope: string | undefined,
  ): LimitWaiter | undefined {
    return this.#resident.waiters.first(hasCapacity, scope);
  }

  /** Everyone who waits for a concurrency limit, in no order. */
  limitWaiters(): Iterable<{ readonly scope: string; readonly waiter: LimitWaiter }> {
    return this.#resident.waiters.rows();
  }

  addLimitWaiter(scope: string, waiter: LimitWaiter): void {
    this.#assertFresh(waiter.sequence);
    this.#resident.waiters.add(scope, waiter);
  }

  removeLimitWaiter(scope: string, sequence: number): boolean {
    return this.#resident.waiters.remove(scope, sequence);
  }
}
