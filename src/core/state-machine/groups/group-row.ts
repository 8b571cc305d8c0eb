/**
 * The rows that a group's coordinator stores, and the messages between the coordinator and the
 * calls.
 */
import {
  type CallGroup,
  GROUP_RESULT_TYPE,
  type InvocationId,
  type InvocationRequest,
  type InvocationResult,
  type SourceRecordPosition,
} from "#core/model/index";
import type { InvocationSink } from "../outbox-message.ts";

/** A call as its group stores it. */
export interface GroupMember {
  readonly id: InvocationId;
  readonly ticket: number;
  /** The full request with its input list, while the call waits for a batch. */
  readonly call?: InvocationRequest | undefined;
  /**
   * True if the call comes from an ingested record, such as a Kafka record. Neither its group nor a
   * limit may refuse it any more.
   */
  readonly isRecord?: boolean | undefined;
  /**
   * The call's priority. Data format 5 does not store it, nor `sender`, `isSequel` and `isOfKey`.
   */
  readonly priority?: number | undefined;
  /** The id of the invocation or subscription that has made the call. Clients have none. */
  readonly sender?: string | undefined;
  /**
   * True if a running call of the same singleton, in mode `join` or `refuse`, sent this call. It
   * then gets a separate run instead of being joined or refused.
   */
  readonly isSequel?: boolean | undefined;
  /** True if the call's group belongs to one object key, so that all its calls have that key. */
  readonly isOfKey?: boolean | undefined;
  /** True if the call is confined to a tenant. Its refusal then names no other call. */
  readonly isOfTenant?: boolean | undefined;
}

/**
 * A call group (debounce, batch or singleton), or one run of a debounce or batch. The row exists
 * only while it has a call.
 */
export interface Group {
  readonly service: string;
  /** The call that has been ordered to run, until its end is reported. */
  readonly runner: GroupMember | undefined;
  /** Calls that get the result of the runner, oldest first. */
  readonly followers: readonly GroupMember[];
  /** Calls that wait for the next run, oldest first. */
  readonly waiting: readonly GroupMember[];
  /** For the run of a batch: the number of result items that each follower gets. */
  readonly parts: readonly number[];
  /** The collection window of a debounce or batch that has waiting calls. */
  readonly window?: GroupWindow | undefined;
  /** For a singleton: the time at which the coordinator last told the running call to run. */
  readonly toldAtMs?: number | undefined;
  /** True if a newer call of the singleton has cancelled the running call. */
  readonly isReplaced?: boolean | undefined;
  /** The handler of a debounce or batch that has waiting calls. Format 5 does not store it. */
  readonly handler?: string | undefined;
  /**
   * The ordering state of each source of ingested records. Set only in a separate row that holds no
   * calls.
   */
  readonly sources?: readonly SourceOrderState[] | undefined;
}

/** The calls to one virtual object that wait in a debounce, batch or singleton. */
export interface GroupedCallsOfKey {
  readonly count: number;
  /**
   * The call groups of this object key whose calls may not have queued for the key's lock yet,
   * oldest first.
   */
  readonly open: readonly OpenGroup[];
}

export interface OpenGroup {
  readonly id: InvocationId;
  readonly handler: string;
}

/** The period in which a debounce or batch collects calls. */
export interface GroupWindow {
  readonly openedAtMs: number;
  readonly dueMs: number;
  /**
   * The time of the window's timer, at or before `dueMs`. Extending the window sets no new timer.
   */
  readonly wakeMs: number;
}

/** The groups that a partition coordinates. */
export interface GroupTable {
  /** Prefetches groups that the record will use, so that the store loads them with one read. */
  require(ids: readonly InvocationId[]): void;
  get(id: InvocationId): Group | undefined;
  put(id: InvocationId, group: Group): void;
  delete(id: InvocationId): void;
}

/** A call's request to join its group. */
export interface GroupJoinRequest {
  readonly targetId: InvocationId;
  readonly service: string;
  readonly group: CallGroup;
  readonly member: GroupMember;
  readonly handler?: string | undefined;
  /**
   * True if the ingested record is a duplicate. No call joins the group, but the records that
   * follow it need not wait for it any more.
   */
  readonly isRepeat?: boolean | undefined;
  /**
   * The time at which the message reached the group's coordinator. Set only if the coordinator
   * holds it back for an earlier record.
   */
  readonly heldAtMs?: number | undefined;
}

/**
 * The state with which a call group restores the order of one source's ingested records. See
 * `record-order.ts`.
 */
export interface SourceOrderState {
  readonly name: string;
  /**
   * The start time of the newest chain of linked records. A sender begins a new chain whenever it
   * starts reading its source again.
   */
  readonly chainMs: number;
  /**
   * The record with the highest offset that has joined the group in the newest chain of linked
   * records.
   */
  readonly last: SourceRecordPosition | undefined;
  /**
   * The time since which a record has been held back, or else the time at which the last record
   * joined the group.
   */
  readonly sinceMs: number;
  /** Records that wait for their predecessor, sorted by offset. */
  readonly held: readonly GroupJoinRequest[];
}

/**
 * The messages between calls and their group. Results travel as `complete` messages; see
 * `groupMemberAsSink`.
 */
export type GroupMessage =
  /** Tells the coordinator about a new call. */
  | (GroupJoinRequest & { readonly kind: "join-group" })
  /** Tells the coordinator that a call has ended. */
  | {
      readonly kind: "leave-group";
      readonly targetId: InvocationId;
      readonly member: GroupMember;
      /**
       * The result for the group's other calls. If undefined, another call of the group runs
       * instead.
       */
      readonly result: InvocationResult | undefined;
      readonly hasRun: boolean;
    }
  /** The coordinator tells a member of the group to run or to cancel. */
  | {
      readonly kind: "group-order";
      readonly targetId: InvocationId;
      readonly ticket: number;
      readonly homeId: InvocationId;
      /**
       * The action for the call. From data format 6 on, a replaced running call gets `replace`
       * instead of `cancel`, which also ensures that the call ends.
       */
      readonly order: "run" | "cancel" | "replace";
      /**
       * The priority of the most urgent call that this run serves, if higher than the runner's own.
       */
      readonly priority?: number | undefined;
    };

export type GroupInstruction = Extract<GroupMessage, { readonly kind: "group-order" }>;

/**
 * A pseudo completion id for a grouped call that gets the result of another call's run. The result
 * is retained as the call's own.
 */
export const SHARED_COMPLETION_ID = 0;
/**
 * A pseudo completion id that marks a group's result for a member as a refusal. Nothing has run, so
 * the call's idempotency key can be used again.
 */
export const REFUSED_COMPLETION_ID = 1;

/**
 * Represents a group member as a waiting caller, so that members get their results in pages like
 * other callers.
 */
export function groupMemberAsSink(
  { id, ticket }: GroupMember,
  completionId: typeof SHARED_COMPLETION_ID | typeof REFUSED_COMPLETION_ID,
  runId?: InvocationId,
): InvocationSink {
  const notificationType = GROUP_RESULT_TYPE;
  return {
    kind: "invocation",
    invocationId: id,
    completionId,
    notificationType,
    incarnation: ticket,
    runId,
  };
}
