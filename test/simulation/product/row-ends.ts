/** Says how the rows of each table end. A new table does not compile without an entry. */
import { decode } from "#base/wire-codec";
import { changeHeadCodec } from "#core/records/change-codec";
import { PRODUCER_LIST_ROW } from "#core/state-machine/producers";
import type { KeyValueRow } from "#engine";
import { readTextKey, TABLE_PREFIX_BYTES, type TABLES } from "#runtime/partition-store/keys";

/** The counts by which some tables are bounded. They include a cluster before its restore. */
export interface Counts {
  readonly partitions: number;
  readonly nodes: number;
  readonly processes: number;
  /** The entries in the newest segment of the partition's audit log. */
  readonly newAuditEntries: number;
}

/** Rows that are still there when everything has been deleted. */
export interface Staying {
  readonly reason: string;
  /** The bound for one partition. */
  rowsMax(counts: Counts): number;
  /** Set if only one kind of row may stay. */
  only?(row: KeyValueRow): boolean;
}

const WITH_INVOCATION = "with the retention of its invocation";
const WITH_WAIT = "when its call starts or ends";
const WITH_STATE = "with the state of its object";

/** A text says how all rows of a table end. */
export const ROW_ENDS: Readonly<Record<keyof typeof TABLES, string | Staying>> = {
  invocation: "by its retention, or a purge",
  journal: WITH_INVOCATION,
  event: WITH_INVOCATION,
  expiry: WITH_INVOCATION,
  invoked: "when its invocation waits or ends",
  retry: "when its invocation is tried again or ends",
  timer: "when it fires, or with its invocation, schedule, group or stream",
  sleepPage: "after its invocation has ended",
  sinkPage: "when its callers have their result",
  outbox: "when its receiver has applied it",
  instance: "with the last lock, call, value and promise of its object",
  inbox: WITH_WAIT,
  state: "by its handler, an operator or its expiry, or with the run of its workflow",
  promise: "with the run of its workflow, or by an operator",
  objectValues: WITH_STATE,
  objectEntry: WITH_STATE,
  objectQueue: WITH_STATE,
  objectService: "when its service no longer has an expiry or an index",
  slots: "when no call holds a slot",
  limitWaiter: WITH_WAIT,
  claims: "when its invocation ends",
  ticket: "when its invocation frees it",
  queuedTicket: WITH_WAIT,
  turnNode: "when no call waits below it",
  block: "when no call waits for its level",
  meter: "when its rates, budgets and back-off count nothing",
  group: "with its last call",
  schedule: "when an operator or a deploy deletes it",
  streamHead: "by its retention, or when a client deletes it",
  streamChunk: "with its stream",
  change: "by its retention, or when the feed is turned off",

  facts: { reason: "It holds the counters of the partition", rowsMax: () => 1 },
  rules: { reason: "It holds all rules, and the switches of formats", rowsMax: () => 1 },
  deduplication: {
    reason: "Each partition that has sent a message could send it again",
    rowsMax: ({ partitions }) => partitions,
  },
  request: { reason: "Only a new reply removes old ones", rowsMax: () => 4_096 },
  ends: { reason: "Only a new row of ended requests removes old ones", rowsMax: () => 256 },
  streamSender: {
    reason: "Only a new sender removes those that have been silent for ten minutes",
    rowsMax: ({ processes }) => processes,
  },
  producer: {
    reason: "The epoch of the last list of subscriptions fences those that are deleted",
    rowsMax: () => 1,
    only: ({ key }) => readTextKey(key.subarray(TABLE_PREFIX_BYTES)) === PRODUCER_LIST_ROW,
  },
  changeHead: {
    reason: "Its revision fences late settings of the feed",
    rowsMax: () => 1,
    only: ({ value }) => decode(changeHeadCodec, value).segments.length === 0,
  },
  auditEntry: {
    reason: "The last commands of the operator are within the retention of the audit log",
    rowsMax: ({ newAuditEntries }) => newAuditEntries,
  },
  auditSegment: { reason: "The newest segment continues the chain of hashes", rowsMax: () => 1 },
  auditSource: {
    reason: "Each node could repeat its last batch, and so could releases and a restore",
    rowsMax: ({ nodes }) => nodes + 2,
  },
};
