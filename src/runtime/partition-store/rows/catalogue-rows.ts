import { decodeJson, encodeJson } from "#base/json-bytes";
import { splitServiceInstanceKey } from "#core/model/index";
import { cataloguedServiceCodec } from "#core/records/catalogue-codec";
import type {
  CataloguedService,
  CatalogueTables,
  ExpiryQueueEntry,
  IndexEntry,
  IndexedValues,
} from "#core/state-machine/objects/catalogue";
import type { KeyValueReader } from "#engine";
import {
  concat,
  keyAfter,
  prefixEnd,
  prefixedTextKey,
  readTextKey,
  readUint64,
  TABLES,
  tablePrefix,
  textKey,
  uint64Key,
} from "../keys.ts";
import { ResidentTable } from "../tables/resident-table.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import { KEYED_BY_TEXT, type RowLayout, valueFormOfCodec } from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { emptyValue, WriteOnlyTable } from "../tables/write-only-table.ts";
import {
  ALL_SCOPES,
  indexEntryKey,
  indexFieldPrefix,
  indexPositionOf,
  NO_SCOPE,
} from "./index-keys.ts";

export const CATALOGUED_SERVICE_LAYOUT: RowLayout<string, CataloguedService> = {
  table: "objectService",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(cataloguedServiceCodec),
};

/**
 * Stores the services that have an expiry or an index, with their objects' index entries and expiry
 * queues.
 */
export class ObjectCatalogueRows implements CatalogueTables {
  readonly #partitionId: number;
  readonly #reader: KeyValueReader;
  readonly #services: ResidentTable<string, CataloguedService>;
  readonly #values: RowTable<IndexedValues>;
  readonly #entries: WriteOnlyTable;
  readonly #queue: WriteOnlyTable;
  #isWriting = false;

  constructor(context: TableContext) {
    const { partitionId, reader, undo, tables, budgets } = context;
    this.#partitionId = partitionId;
    this.#reader = reader;
    const format: RowFormat<IndexedValues> = {
      assert: rowAssertion(partitionId, "objectValues"),
      budget: budgets.instances,
      key: (name) => this.#valuesKey(name),
      encode: (values) => encodeJson(values),
      decode: decodeValues,
    };
    // Register this flush hook before the tables below, so that it sees their dirty rows before
    // they move into the write batch.
    tables.add({
      collect: () => {
        this.#isWriting = this.#isDirty;
      },
      flushed: () => {
        this.#isWriting = false;
      },
    });
    this.#services = tables.add(new ResidentTable(CATALOGUED_SERVICE_LAYOUT, context));
    this.#values = tables.add(new RowTable(format, reader, undo));
    // Register this table after `#values`, since its range deletions also remove the `#values` rows
    // of an old index.
    this.#entries = tables.add(new WriteOnlyTable(undo, rowAssertion(partitionId, "objectEntry")));
    const assert = rowAssertion(partitionId, "objectQueue");
    this.#queue = tables.add(new WriteOnlyTable(undo, assert, { mayRepeat: true }));
  }

  get #isDirty(): boolean {
    return this.#values.dirtyCount + this.#entries.dirtyCount > 0;
  }

  /** Whether all applied changes to the index are written to the engine. */
  get isIndexWritten(): boolean {
    return !this.#isDirty && !this.#isWriting;
  }

  services(): ReadonlyMap<string, CataloguedService> {
    return this.#services.rows;
  }

  putService(name: string, service: CataloguedService | undefined): void {
    this.#services.set(name, service);
  }

  values(epoch: number, instance: string): IndexedValues | undefined {
    return this.#values.get(`${epoch}/${instance}`);
  }

  markFresh(epoch: number, instance: string): void {
    this.#values.markAbsent(`${epoch}/${instance}`);
  }

  putValues(epoch: number, instance: string, values: IndexedValues | undefined): void {
    const name = `${epoch}/${instance}`;
    if (values !== undefined) {
      this.#values.put(name, values);
      return;
    }
    this.#values.delete(name);
    // Otherwise the rows of expired objects would push those of calls out of the cache.
    this.#values.release(name);
  }

  /** Loads the indexed values that are not in memory, with one read. */
  preloadValues(epoch: number, instances: readonly string[]): Promise<void> {
    return this.#values.loadMissing(instances.map((instance) => `${epoch}/${instance}`));
  }

  removeEpoch(epoch: number): void {
    const start = this.#valuesKey(`${epoch}/`);
    this.#entries.removeRange({ start, end: prefixEnd(start) }, () => false);
  }

  /** Reads the indexed field values of the given objects from a snapshot of the engine. */
  async readValues(reader: KeyValueReader, epoch: number, instances: readonly string[]) {
    const rows = await reader.getMany(instances.map((each) => this.#valuesKey(`${epoch}/${each}`)));
    return rows.map((row) => row && decodeValues(row));
  }

  #valuesKey(name: string): Uint8Array {
    return prefixedTextKey(tablePrefix(this.#partitionId, TABLES.objectValues), name);
  }

  addEntry(entry: IndexEntry): void {
    for (const { name, key } of this.#rowsOf(entry)) this.#entries.add(name, key, emptyValue);
  }

  removeEntry(entry: IndexEntry): void {
    for (const { name, key } of this.#rowsOf(entry)) this.#entries.remove(name, key);
  }

  removeField(field: number): void {
    const start = indexFieldPrefix(this.#partitionId, field);
    const range = { start, end: prefixEnd(start) };
    this.#entries.removeRange(range, (name) => name.startsWith(`${field}/`));
  }

  #rowsOf({ field, value, instance }: IndexEntry) {
    const { scope } = splitServiceInstanceKey(instance);
    const position = indexPositionOf(value, instance);
    return (scope === undefined ? [NO_SCOPE] : [scope, ALL_SCOPES]).map((space) => ({
      name: `${field}/${space}/${position}`,
      key: () => indexEntryKey(indexFieldPrefix(this.#partitionId, field), space, position),
    }));
  }

  enqueue(service: string, queued: ExpiryQueueEntry): void {
    this.#queue.add(nameOf(service, queued), () => this.#queueKey(service, queued), emptyValue);
  }

  dequeue(service: string, queued: ExpiryQueueEntry): void {
    this.#queue.remove(nameOf(service, queued), () => this.#queueKey(service, queued));
  }

  removeQueue(service: string): void {
    const start = this.#queuePrefix(service);
    const range = { start, end: prefixEnd(start) };
    this.#queue.removeRange(range, (name) => name.startsWith(`${service}/`));
  }

  /** Reads the first entries of a service's expiry queue that follow `after`, from the engine. */
  async readQueue(
    service: string,
    after: ExpiryQueueEntry,
    limit: number,
  ): Promise<ExpiryQueueEntry[]> {
    const prefix = this.#queuePrefix(service);
    const range = { start: keyAfter(this.#queueKey(service, after)), end: prefixEnd(prefix) };
    const rows = await this.#reader.scan(range, { limit, keysOnly: true });
    return rows.map(({ key }) => ({
      timeMs: readUint64(key, prefix.length),
      instance: readTextKey(key.subarray(prefix.length + 8)),
    }));
  }

  #queuePrefix(service: string): Uint8Array {
    return prefixedTextKey(tablePrefix(this.#partitionId, TABLES.objectQueue), `${service}/`);
  }

  #queueKey(service: string, { timeMs, instance }: ExpiryQueueEntry): Uint8Array {
    return concat(this.#queuePrefix(service), uint64Key(timeMs), textKey(instance));
  }
}

function nameOf(service: string, { timeMs, instance }: ExpiryQueueEntry): string {
  return `${service}/${timeMs}/${instance}`;
}

function decodeValues(bytes: Uint8Array): IndexedValues {
  return decodeJson(bytes) as IndexedValues;
}
