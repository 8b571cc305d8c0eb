import type {
  Failure,
  InvocationId,
  InvocationResult,
  InvocationStatus,
  JournalEntry,
  OpenSleep,
  ResponseSink,
  ScheduleStatus,
} from "#core/model/index";
import type { AuditTable } from "./audit.ts";
import type { ChangeTable } from "./change-log.ts";
import type { AnyTimer, DigestSlice, PartitionRule, StateMutation } from "./command.ts";
import type { JournalEvent } from "./effect.ts";
import type { LimitTables } from "./flow-control/limit-tables.ts";
import type { GroupedCallsOfKey, GroupTable } from "./groups/group-row.ts";
import type { JournalQuery } from "./journal-selection.ts";
import type { CatalogueTables, ObjectExpiryTimes } from "./objects/catalogue.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { ProducerTable } from "./producers.ts";
import type { StreamTables } from "./streams/stream-rows.ts";

/**
 * Identifies a notification by a completion id (positive), a negated signal index, or a signal
 * name.
 */
export type NotificationKey = number | string;
/** Whether a notification counts as success or failure when futures are resolved. */
export type NotificationOutcome = "success" | "failure";

/**
 * A view of a journal that avoids loading all of it: the outcomes of its notifications, and access
 * to single entries, which is rarely needed.
 */
export interface JournalIndex {
  /** The outcome of the first notification with each key. */
  readonly notifications: ReadonlyMap<NotificationKey, NotificationOutcome>;
  entry(index: number): JournalEntry | undefined;
}

/** A whole journal. */
export interface LoadedJournal extends Pick<JournalIndex, "notifications"> {
  readonly entries: readonly JournalEntry[];
}

/** Entry of the queue of an object key. */
export type InboxItem =
  | { readonly kind: "invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "mutation"; readonly mutation: StateMutation };

/** An inbox item with its sequence number. */
export interface QueuedInboxItem {
  readonly sequence: number;
  readonly item: InboxItem;
}

/** An invocation that waits for a concurrency limit of its scope. */
export interface LimitWaiter {
  readonly sequence: number;
  readonly invocationId: InvocationId;
  readonly limitKey: string | undefined;
  /** True if the invocation holds the lock of a key, which other invocations may wait for. */
  readonly holdsLock: boolean;
  /** The earliest time at which the invocation could have started. */
  readonly readySinceMs: number;
  /**
   * The log index of the invocation's acceptance. It orders waiters with the same `readySinceMs`.
   */
  readonly incarnation: number;
}

/** A durable promise. Its result is undefined while handlers wait for it to be completed. */
export interface PromiseStatus {
  readonly result: InvocationResult | undefined;
  readonly listeners: readonly PromiseListener[];
  /** The number of the overflow page that holds the listeners which did not fit into this row. */
  readonly listenerPage: number | undefined;
  /** True if the result is from a restricted token. */
  readonly isRestricted?: boolean | undefined;
}

/** A GetPromise command that waits for the promise. */
export interface PromiseListener {
  readonly invocationId: InvocationId;
  readonly completionId: number;
  /** The log index at which the waiting invocation was accepted. It tells apart reuses of an id. */
  readonly incarnation: number;
}

/** A journal event with its position in the journal. */
export interface StoredEvent {
  readonly afterJournalEntryIndex: number;
  readonly appendedAtMs: number;
  readonly event: JournalEvent;
}

/** The reply to a request, kept in case the request is retried. */
export interface RememberedReply {
  readonly deduplicationId: string;
  /** When the request was applied, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  readonly reply: PartitionReply;
}

/** A request whose invocation has ended and was not retained. It is kept to detect retries. */
export interface EndedRequest {
  readonly invocationId: InvocationId;
  readonly submission: string;
  /** The invocation's failure. Undefined if it succeeded, or if the failure is too long to keep. */
  readonly failure: Failure | undefined;
}

/** Requests whose invocations have ended recently. */
export interface EndedRequestTable {
  /** Finds an ended request. Returns undefined if there is none, or if it ended too long ago. */
  find(invocationId: InvocationId, submission: string): EndedRequest | undefined;
  /** Adds a request, and evicts the oldest when the table is full. */
  add(request: EndedRequest, timeMs: number): void;
}

/** The status of each invocation. */
export interface InvocationTable {
  get(id: InvocationId): InvocationStatus | undefined;
  /**
   * Announces that the current log record will read these invocations, so that the store loads them
   * with one read.
   */
  expect(ids: readonly InvocationId[]): void;
  /** Declares that nothing has ever been stored under an id, which saves the store a read. */
  markFresh(id: InvocationId): void;
  put(id: InvocationId, status: InvocationStatus): void;
  /**
   * Removes an invocation's row.
   *
   * @param result the result, if the invocation ends now; the table does not keep it
   */
  delete(id: InvocationId, result?: InvocationResult): void;
  /** Latest creation time among the invocations that operators have purged; see `lineage.ts`. */
  purgedUpToMs(): number | undefined;
  notePurge(createdAtMs: number): void;
}

/** The journal of each invocation, and the events that are kept beside it. */
export interface JournalTables {
  /** Starts an empty journal. The invocation must not have one yet. */
  create(id: InvocationId): void;
  /** Appends an entry. `index` must be the length of the journal. */
  append(id: InvocationId, index: number, entry: JournalEntry): void;
  index(id: InvocationId): JournalIndex;
  /** Returns a part of a journal. It holds no other entries in memory, however many it reads. */
  select(id: InvocationId, query: JournalQuery): readonly JournalEntry[];
  /** Returns all entries, however large they are together. Prefer `index` or `select`. */
  view(id: InvocationId): LoadedJournal;
  /**
   * Removes a journal.
   *
   * @param length the number of entries in the journal
   */
  delete(id: InvocationId, length: number): void;
  appendEvent(id: InvocationId, index: number, event: StoredEvent): void;
  deleteEvents(id: InvocationId, count: number): void;
}

/**
 * The lock, inbox, state and promises of each object or workflow. `instance` is the identity that
 * `instanceOf` of the model computes.
 */
export interface ObjectTables {
  /**
   * Announces that the record will use these objects, so that the store loads them with one read.
   */
  expect(instances: readonly string[]): void;
  /** The invocation that holds the key. */
  lock(instance: string): InvocationId | undefined;
  setLock(instance: string, owner: InvocationId | undefined): void;

  /** The waiting items by sequence number: all of them, or the first `countMax`. */
  inbox(instance: string, countMax?: number): ReadonlyMap<number, InboxItem>;
  inboxHead(instance: string): QueuedInboxItem | undefined;
  addInboxItem(instance: string, sequence: number, item: InboxItem): void;
  removeInboxItem(instance: string, sequence: number): void;
  /**
   * Returns the object's calls that wait in a call group (debounce, batch or singleton), or
   * undefined if there are none.
   */
  groupedCalls(instance: string): GroupedCallsOfKey | undefined;
  setGroupedCalls(instance: string, calls: GroupedCallsOfKey | undefined): void;

  stateValue(instance: string, key: string): Uint8Array | undefined;
  /** Returns the whole state, which may have to be read from disk. */
  stateValues(instance: string): ReadonlyMap<string, Uint8Array>;
  setStateValue(instance: string, key: string, value: Uint8Array | undefined): void;
  clearState(instance: string): void;
  hasState(instance: string): boolean;
  /**
   * A cheap check that reads only one row, unlike `hasState`. False guarantees that the object has
   * neither state nor promises.
   */
  hasRows(instance: string): boolean;
  /** True if the object has no rows, or only those that `listStateKeys` has listed. */
  areRowsKnown(instance: string): boolean;
  /**
   * Lists the keys of a small state in the object's own row, so that clearing it needs no scan. The
   * store then keeps the list up to date, until it grows too long or the object gets a promise.
   *
   * @param wereRowsKnown the result of `areRowsKnown` before the current change, which saves a read
   */
  listStateKeys(instance: string, wereRowsKnown: boolean): void;
  /**
   * Returns an object's expiry timestamps. Only objects that can expire have them, and only while
   * they have state.
   */
  times(instance: string): ObjectExpiryTimes | undefined;
  setTimes(instance: string, times: ObjectExpiryTimes | undefined): void;
  /** Hints that no call of the object is expected soon, so the store may evict it from memory. */
  release(instance: string): void;

  promise(instance: string, key: string): PromiseStatus | undefined;
  promises(instance: string): ReadonlyMap<string, PromiseStatus>;
  setPromise(instance: string, key: string, promise: PromiseStatus): void;
  clearPromises(instance: string): void;
}

/** Sinks that did not fit into the row of the invocation or promise that they wait for. */
export interface SinkPageTable {
  /** Returns the sinks of a page, which must exist. */
  get(page: number): readonly ResponseSink[];
  add(page: number, sinks: readonly ResponseSink[]): void;
  delete(page: number): void;
}

/** Identifies a page of sleeps. Each run of an invocation numbers its pages from 0. */
export interface SleepPageId {
  readonly invocationId: InvocationId;
  readonly incarnation: number;
  readonly page: number;
}

/** Open sleeps that did not fit into the row of their invocation; see `open-sleeps.ts`. */
export interface SleepPageTable {
  add(id: SleepPageId, sleeps: readonly OpenSleep[]): void;
  /** Removes a page, which must exist, and returns its sleeps. */
  take(id: SleepPageId): readonly OpenSleep[];
}

/** The status of each schedule. */
export interface ScheduleTable {
  get(id: InvocationId): ScheduleStatus | undefined;
  put(id: InvocationId, status: ScheduleStatus): void;
  delete(id: InvocationId): void;
  /** The latest due time for which any schedule has made a call, including deleted schedules. */
  calledUpToMs(): number;
  noteDueCall(dueMs: number): void;
}

/** Timers and expiries. Only the leader reads them. */
export interface TimerTable {
  add(timer: AnyTimer): void;
  remove(timer: AnyTimer): void;
  /** The sweep has visited all timers before this time. Undefined until it begins. */
  sweptToMs(): number | undefined;
  setSweptToMs(timeMs: number): void;
}

/** Messages to other partitions. Only the leader reads them. */
export interface OutboxTable {
  /** Stores a message under the next sequence number, and returns that number. */
  add(message: OutboxMessage): number;
  /** Removes the messages up to a sequence number, which have all arrived. */
  truncate(upTo: number): void;
}

/**
 * Stores, for each other partition, the sequence number of its last outbox message that this
 * partition has applied.
 */
export interface DeliveredSequenceTable {
  /**
   * Returns the sequence number of the last message that was applied from the partition `producer`,
   * or 0 if there was none.
   */
  lastSequence(producer: number): number;
  setLastSequence(producer: number, sequence: number): void;
}

/** Recent replies to requests that must not take effect twice. */
export interface ReplyTable {
  /** Returns the reply that an earlier record gave to the same request, if it is still kept. */
  find(deduplicationId: string): PartitionReply | undefined;
  /** Stores a reply under its record's index, and evicts the oldest when the table is full. */
  add(logIndex: number, remembered: RememberedReply): void;
}

/**
 * Counts the used slots of concurrency limits, and stores first-in, first-out queues of waiting
 * invocations. These hold the invocations of paused queues, and also those that wait for a limit
 * until the cluster enables the format feature `flow-control`.
 */
export interface FlowTables {
  /**
   * Returns how many invocations hold a concurrency slot of a limit path: `scope`, `scope/l1` or
   * `scope/l1/l2`.
   */
  slotsInUse(path: string): number;
  setSlotsInUse(path: string, count: number): void;
  /**
   * Lists the names of the sub-counters of the counter `name`, in no particular order. Each counts
   * the placeholder tickets of calls that wait for a budget with the same cost.
   */
  costedPlaceholders(name: string): readonly string[];
  /**
   * Returns the limit paths that have concurrency slots in use, in an order that differs between
   * replicas.
   */
  pathsInUse(): readonly string[];
  /**
   * Returns the first waiting invocation, of one scope or of all, that has a free slot at every
   * prefix of its limit path. Invocations that hold an object's lock come first, and the rest
   * follow in the order in which they became ready.
   *
   * @param hasCapacity tells whether a path has a free slot; it must depend only on this state
   */
  firstWaiter(
    hasCapacity: (path: string) => boolean,
    scope: string | undefined,
  ): LimitWaiter | undefined;
  addWaiter(scope: string, waiter: LimitWaiter): void;
  /**
   * Removes a waiting invocation from its scope's queue. Returns false if there is no such waiter.
   */
  removeWaiter(scope: string, sequence: number): boolean;
}

/**
 * The tables of one partition, as the state machine needs them. All methods are synchronous.
 * Callers must not change a value that a table has returned, or that they have passed to one.
 *
 * Any reading method may throw the store's private miss signal when a row is not in memory. The
 * processor then undoes the record, loads the row and applies the record again. State machine code
 * therefore never catches errors.
 */
export interface PartitionState {
  readonly invocations: InvocationTable;
  readonly journals: JournalTables;
  readonly objects: ObjectTables;
  readonly sinkPages: SinkPageTable;
  readonly sleepPages: SleepPageTable;
  readonly schedules: ScheduleTable;
  readonly timers: TimerTable;
  readonly outbox: OutboxTable;
  readonly deliveries: DeliveredSequenceTable;
  readonly producers: ProducerTable;
  readonly flow: FlowTables;
  readonly limits: LimitTables;
  readonly groups: GroupTable;
  readonly streams: StreamTables;
  readonly catalogue: CatalogueTables;
  readonly replies: ReplyTable;
  readonly endedRequests: EndedRequestTable;
  readonly audit: AuditTable;
  readonly changes: ChangeTable;

  /** True if the invocation belongs to this partition. */
  isLocal(id: InvocationId): boolean;
  /** The next number of a partition-wide counter, from 1. It orders inboxes and limit queues. */
  nextSequence(): number;
  /** Returns the partition's rules: one list of settings for flow control, events and lineages. */
  rules(): readonly PartitionRule[];
  setRules(rules: readonly PartitionRule[]): void;
  /**
   * Records the last log index before a backup cut (a consistent point across partitions), unless
   * the partition has already passed that cut or a later one.
   */
  passCut(number: number, index: number): void;
  setDigestSlice(slice: DigestSlice): void;
}
