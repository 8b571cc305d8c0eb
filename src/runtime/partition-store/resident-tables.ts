import { decode, encodeShared } from "#base/wire-codec";
import { producerRowCodec } from "#core/records/producer-codec";
import { endsCodec, rememberedReplyCodec } from "#core/records/reply-codec";
import { limitWaiterCodec } from "#core/records/row-codec";
import type { ProducerRow } from "#core/state-machine/index";
import type { KeyValueEngine, WriteBatch } from "#engine";
import { AuditRows } from "./audit-rows.ts";
import { ChangeRows } from "./change-rows.ts";
import { EndedRequests } from "./ended-requests.ts";
import {
  concat,
  prefixEnd,
  readTextKey,
  readUint64,
  sequenceKey,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
  textKey,
  timeOfKey,
  uint64Key,
} from "./keys.ts";
import { LimitWaiterTable } from "./limit-waiter-table.ts";
import { RequestTable } from "./request-table.ts";
import { ResidentTable } from "./resident-table.ts";
import { rowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

/** Tables that are in memory as a whole. */
export class ResidentTables {
  /** Sequence up to which messages were applied, by producer. */
  readonly deduplication: ResidentTable<number, number>;
  /** Offsets that subscriptions have reached, by their id. */
  readonly producers: ResidentTable<string, ProducerRow>;
  /** Concurrency slots in use, by path. */
  readonly slots: ResidentTable<string, number>;
  readonly waiters: LimitWaiterTable;
  readonly requests: RequestTable;
  readonly endedRequests: EndedRequests;
  readonly audit: AuditRows;
  /** Only its head is in memory; the store collects it with the cached tables. */
  readonly changes: ChangeRows;
  readonly #partitionId: number;

  constructor(partitionId: number, undo: UndoLog) {
    this.#partitionId = partitionId;
    this.deduplication = new ResidentTable(undo);
    this.producers = new ResidentTable(undo);
    this.slots = new ResidentTable(undo);
    this.waiters = new LimitWaiterTable(undo);
    this.requests = new RequestTable(undo, rowAssertion(partitionId, "request"));
    this.endedRequests = new EndedRequests(undo);
    this.audit = new AuditRows(partitionId, undo);
    this.changes = new ChangeRows(partitionId, undo);
  }

  #prefix(table: number): Uint8Array {
    return tablePrefix(this.#partitionId, table);
  }

  /** Moves all unwritten changes into the batch. */
  collect(batch: WriteBatch): void {
    const [deduplication, slots] = [this.#prefix(TABLES.deduplication), this.#prefix(TABLES.slots)];
    const [limitWaiter, request] = [this.#prefix(TABLES.limitWaiter), this.#prefix(TABLES.request)];
    this.deduplication.collect(batch, {
      key: (producer) => sequenceKey(deduplication, producer),
      encode: uint64Key,
    });
    this.producers.collect(batch, {
      key: (id) => concat(this.#prefix(TABLES.producer), textKey(id)),
      encode: (row) => encodeShared(producerRowCodec, row),
    });
    this.slots.collect(batch, {
      key: (path) => concat(slots, textKey(path)),
      encode: uint64Key,
    });
    this.waiters.collect(batch, {
      key: (name) => concat(limitWaiter, textKey(name)),
      encode: (waiter) => encodeShared(limitWaiterCodec, waiter),
    });
    this.requests.collect(batch, {
      key: (logIndex) => sequenceKey(request, logIndex),
      encode: (remembered) => encodeShared(rememberedReplyCodec, remembered),
    });
    const ends = this.#prefix(TABLES.ends);
    this.endedRequests.collect(batch, {
      key: (number) => sequenceKey(ends, number),
      encode: (row) => encodeShared(endsCodec, row),
    });
    this.audit.collect(batch);
  }

  async load(engine: KeyValueEngine): Promise<void> {
    const rows = (table: number) => {
      const start = this.#prefix(table);
      return engine.iterate({ start, end: prefixEnd(start) });
    };
    for await (const row of rows(TABLES.deduplication)) {
      this.deduplication.loadRow(timeOfKey(row.key), readUint64(row.value, 0));
    }
    for await (const row of rows(TABLES.producer)) {
      const id = readTextKey(row.key.subarray(TABLE_PREFIX_BYTES));
      this.producers.loadRow(id, decode(producerRowCodec, row.value));
    }
    for await (const row of rows(TABLES.slots)) {
      const path = readTextKey(row.key.subarray(TABLE_PREFIX_BYTES));
      this.slots.loadRow(path, readUint64(row.value, 0));
    }
    for await (const row of rows(TABLES.limitWaiter)) {
      const name = readTextKey(row.key.subarray(TABLE_PREFIX_BYTES));
      this.waiters.loadRow(name, decode(limitWaiterCodec, row.value));
    }
    for await (const row of rows(TABLES.request)) {
      this.requests.loadRow(timeOfKey(row.key), decode(rememberedReplyCodec, row.value));
    }
    for await (const row of rows(TABLES.ends)) {
      this.endedRequests.loadRow(timeOfKey(row.key), decode(endsCodec, row.value));
    }
    await this.audit.load(engine);
    await this.changes.load(engine);
  }
}
