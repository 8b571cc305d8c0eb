/** Defines what happens to each table when the number of partitions changes. */

import { assertPresent } from "#base/assert";
import { decode, encode } from "#base/wire-codec";
import { placementNameOf } from "#core/model/flow/limit-scopes";
import { partitionKeyOf, type ResponseSink, scopePartitionKey } from "#core/model/index";
import {
  limitWaiterCodec,
  promiseCodec,
  sinkPageCodec,
  statusCodec,
} from "#core/records/row-codec";
import type { AnyTimer } from "#core/state-machine/index";
import type { KeyValueRow } from "#engine";
import {
  prefixEnd,
  readTextKey,
  sequenceKey,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "#runtime/partition-store/keys";
import { statusInRow } from "#runtime/partition-store/rows/ended-rows";
import { readRetryRow } from "#runtime/partition-store/rows/retry-rows";
import { readTimerKey } from "#runtime/partition-store/rows/timer-keys";
import type { RowTransfer } from "./transfer.ts";

/**
 * Says what a resize does with a table. A function returns the partition key by which a row moves
 * unchanged. `merged`: another module builds the table. `with-owner`: a row moves with the row that
 * refers to it. `dropped`: the new cluster does not need the table.
 */
type TableRule = ((row: KeyValueRow) => bigint) | "merged" | "with-owner" | "dropped";

const RULES: Readonly<Record<keyof typeof TABLES, TableRule>> = {
  invocation: byKey,
  journal: byKey,
  event: byKey,
  invoked: byKey,
  retry: (row) => partitionKeyOf(readRetryRow(row).invocationId),
  instance: byKey,
  // Inbox rows move unchanged. An inbox has a single partition key, so all its sequence numbers
  // come from one old partition and stay in order.
  inbox: byKey,
  limitWaiter: ({ value }) => partitionKeyOf(decode(limitWaiterCodec, value).invocationId),
  state: byKey,
  promise: byKey,
  schedule: byKey,
  group: byKey,
  streamHead: byKey,
  streamChunk: byKey,
  timer: byTimer,
  sleepPage: byKey,
  expiry: byTimer,
  slots: byLimit,
  claims: byKey,
  ticket: byLimit,
  queuedTicket: byLimit,
  meter: byLimit,
  turnNode: byLimit,
  block: byLimit,
  sinkPage: "with-owner",
  auditEntry: firstKey,
  auditSegment: firstKey,
  auditSource: firstKey,
  facts: "merged",
  rules: "merged",
  producer: "merged",
  change: "merged",
  changeHead: "merged",
  objectService: "merged",
  // The new leaders rebuild these tables.
  objectValues: "dropped",
  objectEntry: "dropped",
  objectQueue: "dropped",
  // The outboxes are empty, since all messages between partitions are delivered before rows move.
  outbox: "dropped",
  deduplication: "dropped",
  // These tables detect retried requests from nodes of the old cluster, which cannot reach the new
  // cluster.
  request: "dropped",
  ends: "dropped",
  streamSender: "dropped",
};

function byKey({ key }: KeyValueRow): bigint {
  return new DataView(key.buffer, key.byteOffset).getBigUint64(TABLE_PREFIX_BYTES);
}

/**
 * Returns the partition key for a row of a flow-control limit. The limit's name is hashed like the
 * name of a scope.
 */
function byLimit({ key }: KeyValueRow): bigint {
  const [name = ""] = readTextKey(key.subarray(TABLE_PREFIX_BYTES)).split("/");
  return scopePartitionKey(placementNameOf(name));
}

function byTimer({ key }: KeyValueRow): bigint {
  const timer = readTimerKey<AnyTimer>(key);
  if (timer.kind === "group") return partitionKeyOf(timer.groupId);
  if (timer.kind === "stream") return partitionKeyOf(timer.streamId);
  return partitionKeyOf(timer.kind === "schedule" ? timer.scheduleId : timer.invocationId);
}

/** Returns the partition key 0, whose partition holds the audit log. */
function firstKey(): bigint {
  return 0n;
}

/**
 * Moves the rows that have a partition key to their new partitions. It also moves and renumbers the
 * pages that list a row's waiting callers.
 */
export class RowMover {
  /**
   * The highest sequence number, in any partition, of an inbox entry, a call that waits for a
   * limit, or a page of waiting callers.
   */
  sequence: number;
  readonly #transfer: RowTransfer;

  constructor(transfer: RowTransfer, sequence: number) {
    this.#transfer = transfer;
    this.sequence = sequence;
  }

  async moveAll(source: number): Promise<void> {
    const transfer = this.#transfer;
    const start = tablePrefix(source, TABLES.sinkPage);
    const pages = await transfer.from.engine.scan({ start, end: prefixEnd(start) }, { limit: 1 });
    for (const [name, rule] of Object.entries(RULES)) {
      if (typeof rule === "string") continue;
      const table = TABLES[name as keyof typeof TABLES];
      for await (const row of transfer.rows(source, table)) {
        const route = { source, target: transfer.targetOf(rule(row)) };
        const value = pages.length === 0 ? row.value : await this.#withPages(route, table, row);
        await transfer.move(route.target, { key: row.key, value });
      }
    }
  }

  /**
   * Moves the pages of waiting callers that an invocation or promise refers to, and returns its row
   * value with the new page numbers.
   */
  async #withPages(route: Route, table: number, { value }: KeyValueRow): Promise<Uint8Array> {
    if (table === TABLES.promise) {
      const promise = decode(promiseCodec, value);
      if (promise.listenerPage === undefined) return value;
      const listenerPage = await this.#movePage(route, promise.listenerPage);
      return encode(promiseCodec, { ...promise, listenerPage });
    }
    if (table !== TABLES.invocation) return value;
    const status = decode(statusCodec, statusInRow(value));
    if (status.kind === "completed") return value;
    return encode(statusCodec, { ...status, sinks: await this.#moveSinks(route, status.sinks) });
  }

  async #moveSinks(route: Route, sinks: readonly ResponseSink[]): Promise<ResponseSink[]> {
    const moved: ResponseSink[] = [];
    for (const sink of sinks) {
      if (sink.kind !== "page") moved.push(sink);
      else moved.push({ kind: "page", page: await this.#movePage(route, sink.page) });
    }
    return moved;
  }

  async #movePage(route: Route, page: number): Promise<number> {
    const keyOf = (partitionId: number, number: number) =>
      sequenceKey(tablePrefix(partitionId, TABLES.sinkPage), number);
    const stored = await this.#transfer.from.engine.get(keyOf(route.source, page));
    const row = decode(sinkPageCodec, assertPresent(stored, "a page is there until its answer"));
    const sinks = await this.#moveSinks(route, row.sinks);
    const number = ++this.sequence;
    await this.#transfer.put(keyOf(route.target, number), encode(sinkPageCodec, { sinks }));
    return number;
  }
}

/** The old and the new partition of a row. */
interface Route {
  readonly source: number;
  readonly target: number;
}
