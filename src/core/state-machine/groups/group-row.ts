/** What the home of a group keeps, and the messages between it and the calls. */
import {
  type CallGroup,
  GROUP_RESULT,
  type InvocationId,
  type InvocationRequest,
  type InvocationResult,
  type RecordPosition,
} from "#core/model/index";
import type { InvocationSink } from "../outbox-message.ts";

/** A call, as its group knows it. */
export interface Member {
  readonly id: InvocationId;
  readonly ticket: number;
  /** While it waits for a batch: the call, with its list. */
  readonly call?: InvocationRequest | undefined;
  /** The call is a numbered record, so neither its group nor a limit may refuse it any more. */
  readonly isRecord?: boolean | undefined;
  /** Format 5 stores none of the following. */
  readonly priority?: number | undefined;
  /** The id of the invocation or subscription that has made the call. Clients have none. */
  readonly sender?: string | undefined;
  /** A run of its own `join` or `refuse` singleton has sent it, so it gets a run for itself. */
  readonly isSequel?: boolean | undefined;
  /** As in `CallGroup`. */
  readonly isOfKey?: boolean | undefined;
}

/** A group, or one run of a debounce or batch. The row exists only while it has a call. */
export interface Group {
  readonly service: string;
  /** The call that has been told to run, and whose end has not been reported. */
  readonly runner: Member | undefined;
  /** Calls that get the result of the runner, oldest first. */
  readonly followers: readonly Member[];
  /** Calls that wait for the next run, oldest first. */
  readonly waiting: readonly Member[];
  /** Of the run of a batch: how many items of the result each follower gets. */
  readonly parts: readonly number[];
  /** Of a debounce or batch that has waiting calls. */
  readonly window?: Window | undefined;
  /** Of a singleton: when the runner was last told to run. */
  readonly toldAtMs?: number | undefined;
  /** A newer call has cancelled the runner. */
  readonly isReplaced?: boolean | undefined;
  /** Of a debounce or batch that has waiting calls. Format 5 does not store it. */
  readonly handler?: string | undefined;
  /** Only the row that keeps the order of a group's records has these, and it has no calls. */
  readonly sources?: readonly SourceOrder[] | undefined;
}

/** The calls of one object that wait in groups. */
export interface GroupedCalls {
  readonly count: number;
  /** The groups of its key that may have calls which have not queued for it yet, oldest first. */
  readonly open: readonly OpenGroup[];
}

export interface OpenGroup {
  readonly id: InvocationId;
  readonly handler: string;
}

/** The time in which calls gather. */
export interface Window {
  readonly openedAtMs: number;
  readonly dueMs: number;
  /** The time of its timer, at or before `dueMs`: a call that extends the window sets none. */
  readonly wakeMs: number;
}

/** The groups that have their home in a partition. */
export interface GroupTable {
  /** Announces that the record will use these, so that the store loads them with one read. */
  require(ids: readonly InvocationId[]): void;
  get(id: InvocationId): Group | undefined;
  put(id: InvocationId, group: Group): void;
  delete(id: InvocationId): void;
}

/** A call on its way into its group. */
export interface Joining {
  readonly targetId: InvocationId;
  readonly service: string;
  readonly group: CallGroup;
  readonly member: Member;
  readonly handler?: string | undefined;
  /** No call joins: the message only fills the position of its record. */
  readonly isRepeat?: boolean | undefined;
  /** When the message reached the home, if that holds it back. */
  readonly heldAtMs?: number | undefined;
}

/** How far the records of one source have come into a group. See `record-order.ts`. */
export interface SourceOrder {
  readonly name: string;
  /** The start of the newest chain. A sender begins one when it reads its source again. */
  readonly chainMs: number;
  /** The record with the highest offset that has joined since that chain began. */
  readonly last: RecordPosition | undefined;
  /** Since when a record is held, or else when the last one joined. */
  readonly sinceMs: number;
  /** These wait for a previous record. They are sorted by offset. */
  readonly held: readonly Joining[];
}

/** Results travel as `complete` messages; see `sinkOf`. */
export type GroupMessage =
  /** To the home: a new call. */
  | (Joining & { readonly kind: "join-group" })
  /** To the home: a call has ended. */
  | {
      readonly kind: "leave-group";
      readonly targetId: InvocationId;
      readonly member: Member;
      /** Undefined if it has none for others: another call runs in its place. */
      readonly result: InvocationResult | undefined;
      readonly hasRun: boolean;
    }
  /** From the home to a call. */
  | {
      readonly kind: "group-order";
      readonly targetId: InvocationId;
      readonly ticket: number;
      readonly homeId: InvocationId;
      /** `replace` is the `cancel` of format 6, which makes sure that the call ends. */
      readonly order: "run" | "cancel" | "replace";
      /** That of the most urgent call for which it runs, if its own is lower. */
      readonly priority?: number | undefined;
    };

export type GroupOrder = Extract<GroupMessage, { readonly kind: "group-order" }>;

/** In place of a completion id: the result is that of a run, and is kept as the call's own. */
export const SHARED = 0;
/** In place of a completion id: nothing has run, so the idempotency key stays unused. */
export const REFUSED = 1;

/** A member as a sink, so that many of them are answered in pages like any other callers. */
export function sinkOf(
  { id, ticket }: Member,
  completionId: typeof SHARED | typeof REFUSED,
  runId?: InvocationId,
): InvocationSink {
  const notificationType = GROUP_RESULT;
  return {
    kind: "invocation",
    invocationId: id,
    completionId,
    notificationType,
    incarnation: ticket,
    runId,
  };
}
