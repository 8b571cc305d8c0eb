import type {
  Failure,
  InvocationId,
  InvocationResult,
  InvocationStatus,
  JournalEntry,
  ResponseSink,
  ScheduleStatus,
} from "#core/model/index";
import type { AuditTable } from "./audit.ts";
import type { ChangeTable } from "./change-log.ts";
import type { AnyTimer, PartitionRule, StateMutation } from "./command.ts";
import type { JournalEvent } from "./effect.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { ProducerTable } from "./producers.ts";

/** Completion id (positive), negated signal index, or signal name. */
export type NotificationKey = number | string;
/** Whether a notification counts as success or failure when futures are resolved. */
export type NotificationOutcome = "success" | "failure";

/** The parts of a journal that a record needs: rarely an entry, and never all of them. */
export interface JournalIndex {
  /** First notification of each id. */
  readonly notifications: ReadonlyMap<NotificationKey, NotificationOutcome>;
  entry(index: number): JournalEntry | undefined;
}

/** A whole journal. */
export interface JournalView extends Pick<JournalIndex, "notifications"> {
  readonly entries: readonly JournalEntry[];
}

/** Entry of the queue of an object key. */
export type InboxItem =
  | { readonly kind: "invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "mutation"; readonly mutation: StateMutation };

/** An inbox item with its place. */
export interface QueuedItem {
  readonly sequence: number;
  readonly item: InboxItem;
}

/** An invocation that waits for a concurrency limit of its scope. */
export interface LimitWaiter {
  readonly sequence: number;
  readonly invocationId: InvocationId;
  readonly limitKey: string | undefined;
  /** Others wait for the key that it holds. */
  readonly holdsLock: boolean;
  /** When it could first have started. */
  readonly readySinceMs: number;
  /** Log index of its acceptance: who comes back keeps their place among those of one moment. */
  readonly incarnation: number;
}

/** A durable promise; undefined result: it was asked for and is not completed. */
export interface PromiseStatus {
  readonly result: InvocationResult | undefined;
  readonly listeners: readonly PromiseListener[];
  /** Page with the listeners that did not fit. */
  readonly listenerPage: number | undefined;
}

/** A GetPromise entry that waits. */
export interface PromiseListener {
  readonly invocationId: InvocationId;
  readonly completionId: number;
  /** Run of the invocation that waits. */
  readonly incarnation: number;
}

/** A journal event with its place. */
export interface StoredEvent {
  readonly afterJournalEntryIndex: number;
  readonly appendedAtMs: number;
  readonly event: JournalEvent;
}

/** The answer to a request, kept in case the request comes again. */
export interface RememberedReply {
  readonly deduplicationId: string;
  /** When the request was applied, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  readonly reply: PartitionReply;
}

/** A request for an invocation that has ended and left nothing else. */
export interface EndedRequest {
  readonly invocationId: InvocationId;
  readonly submission: string;
  /** What it failed with; undefined if it succeeded, or if the failure is long. */
  readonly failure: Failure | undefined;
}

/** Requests whose invocations have ended lately. */
export interface EndedRequestTable {
  /** Undefined if there is none, or if it ended too long ago. */
  find(invocationId: InvocationId, submission: string): EndedRequest | undefined;
  /** Keeps one, and forgets the oldest beyond the bounds. */
  add(request: EndedRequest, timeMs: number): void;
}

/**
 * The tables of one partition, as the state machine needs them. Answers at once. What it returns
 * is immutable; what it is given belongs to it.
 *
 * Any reading method may throw the store's private miss signal when a row is not in memory; the
 * processor then undoes the record, loads the row and applies the record again. State machine code
 * therefore never catches errors.
 *
 * `instance` is the identity that `instanceOf` of the model computes.
 */
export interface PartitionState {
  /** True if the invocation belongs to this partition. */
  isLocal(id: InvocationId): boolean;

  invocation(id: InvocationId): InvocationStatus | undefined;
  /** States that the record will read these, so that one load brings them all. */
  expectInvocations(ids: readonly InvocationId[]): void;
  putInvocation(id: InvocationId, status: InvocationStatus): void;
  /** @param result with which it ends now; the tables do not keep it */
  deleteInvocation(id: InvocationId, result?: InvocationResult): void;

  /** Starts an empty journal; only for an invocation that has none. */
  createJournal(id: InvocationId): void;
  /** `index` must be the length of the journal. */
  appendJournal(id: InvocationId, index: number, entry: JournalEntry): void;
  journalIndex(id: InvocationId): JournalIndex;
  /** All entries, which may have to be read from disk: use it only if you need all. */
  journal(id: InvocationId): JournalView;
  /** @param length entries that the journal has */
  deleteJournal(id: InvocationId, length: number): void;
  appendEvent(id: InvocationId, index: number, event: StoredEvent): void;
  deleteEvents(id: InvocationId, count: number): void;

  /** Owner of an object key. */
  lock(instance: string): InvocationId | undefined;
  setLock(instance: string, owner: InvocationId | undefined): void;
  /** Waiting items by sequence: all of them, or the first ones. */
  inbox(instance: string, countMax?: number): ReadonlyMap<number, InboxItem>;
  inboxHead(instance: string): QueuedItem | undefined;
  addInboxItem(instance: string, sequence: number, item: InboxItem): void;
  removeInboxItem(instance: string, sequence: number): void;

  stateValue(instance: string, key: string): Uint8Array | undefined;
  /** The whole state, which may have to be read. */
  stateValues(instance: string): ReadonlyMap<string, Uint8Array>;
  setStateValue(instance: string, key: string, value: Uint8Array | undefined): void;
  clearState(instance: string): void;

  promise(instance: string, key: string): PromiseStatus | undefined;
  promises(instance: string): ReadonlyMap<string, PromiseStatus>;
  setPromise(instance: string, key: string, promise: PromiseStatus): void;
  clearPromises(instance: string): void;

  /** Sinks that did not fit into the row that they wait at; the page exists. */
  sinkPage(page: number): readonly ResponseSink[];
  addSinkPage(page: number, sinks: readonly ResponseSink[]): void;
  deleteSinkPage(page: number): void;

  schedule(id: InvocationId): ScheduleStatus | undefined;
  putSchedule(id: InvocationId, status: ScheduleStatus): void;
  deleteSchedule(id: InvocationId): void;
  /** Latest due time that any schedule has called for, whether or not it is still there. */
  calledUpToMs(): number;
  noteDueCall(dueMs: number): void;

  /** Latest creation time among the invocations that operators have purged; see `lineage.ts`. */
  purgedUpToMs(): number | undefined;
  notePurge(createdAtMs: number): void;

  /** States that nothing has ever been stored under an id: spares looking for it. */
  markFresh(id: InvocationId): void;

  addTimer(timer: AnyTimer): void;
  removeTimer(timer: AnyTimer): void;

  /** Stores a message under the next sequence and returns it. */
  addOutboxMessage(message: OutboxMessage): number;
  truncateOutbox(upTo: number): void;
  /** Notes the last log index before a cut, unless that cut or a later one is passed already. */
  passCut(number: number, index: number): void;

  /** Last sequence applied from a producer; 0 if none. */
  deduplicationSequence(producer: number): number;
  setDeduplicationSequence(producer: number, sequence: number): void;

  readonly producers: ProducerTable;

  /** Answer of an earlier record to the same request; undefined if there is none in memory. */
  rememberedReply(deduplicationId: string): PartitionReply | undefined;
  /** Keeps an answer under the index of its record, and forgets the oldest beyond the bounds. */
  rememberReply(logIndex: number, remembered: RememberedReply): void;

  readonly endedRequests: EndedRequestTable;

  readonly audit: AuditTable;
  readonly changes: ChangeTable;

  /** Next number of a partition-wide counter, from 1; orders inboxes and limit queues. */
  nextSequence(): number;

  rules(): readonly PartitionRule[];
  setRules(rules: readonly PartitionRule[]): void;
  /** Invocations that hold a slot of `scope`, `scope/l1` or `scope/l1/l2`. */
  slotsInUse(path: string): number;
  setSlotsInUse(path: string, count: number): void;
  /**
   * First waiter, of a scope or of all, with capacity on all its levels: those that hold a key
   * before others, then in the order in which they could first have started.
   *
   * @param hasCapacity tells whether a path has a free slot, by what this state says of it
   */
  firstLimitWaiter(
    hasCapacity: (path: string) => boolean,
    scope: string | undefined,
  ): LimitWaiter | undefined;
  addLimitWaiter(scope: string, waiter: LimitWaiter): void;
  /** False if no invocation waits there. */
  removeLimitWaiter(scope: string, sequence: number): boolean;
}
