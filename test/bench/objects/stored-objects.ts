/** Fills the store of a node that does not run with objects, as its partitions would have. */
import { encodeJson } from "#base/json-bytes";
import { serviceInstanceKeyOf } from "#core/model/index";
import { indexFieldReader } from "#core/model/services/object-settings";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { CataloguedService } from "#core/state-machine/objects/catalogue";
import { type KeyValueEngine, WriteBatch } from "#engine";
import { uniformPartitionOfKey } from "#partitioning";
import { createCacheBudgets } from "#runtime/partition-store/cache/cache-budgets";
import { instancePartitionKey, PartitionStore } from "#runtime/partition-store/index";
import {
  concat,
  instancePrefix,
  TABLES,
  tablePrefix,
  textKey,
  uint64Key,
} from "#runtime/partition-store/keys";
import { CATALOGUED_SERVICE_LAYOUT } from "#runtime/partition-store/rows/catalogue-rows";
import {
  ALL_SCOPES,
  indexEntryKey,
  indexFieldPrefix,
  indexPositionOf,
} from "#runtime/partition-store/rows/index-keys";
import { KnownScopes } from "#runtime/partition-store/rows/known-scopes";
import { instanceFormat } from "#runtime/partition-store/rows/row-formats";
import { prefixOfLayout } from "#runtime/partition-store/tables/row-layout";
import { COUNT_KEY, SERVICES } from "../deployment/services.ts";

/** Of a server with default settings. */
export const PARTITION_IDS = Array.from({ length: 12 }, (_, id) => id);
export const TENANT_OBJECTS = 1_000;
const BATCH_ROWS = 20_000;
const IDLE = { owner: undefined, grouped: undefined, hasRows: true, hasInbox: false };
const EMPTY = new Uint8Array(0);
const service = SERVICES.counter;

export function openStores(engine: KeyValueEngine): Promise<PartitionStore[]> {
  const options = {
    engine,
    budgets: createCacheBudgets(),
    isLocal: () => true,
    format: () => NEWEST_FORMAT,
  };
  return Promise.all(
    PARTITION_IDS.map((partitionId) => PartitionStore.open({ ...options, partitionId })),
  );
}

interface ObjectOptions {
  readonly writtenAtMs: number;
  /** False for objects of data format 5, whose rows do not list the state keys. */
  readonly listsKeys: boolean;
}

/** The service must have its expiry and index already. Tenant `t0` has the first objects. */
export async function storeObjects(engine: KeyValueEngine, count: number, options: ObjectOptions) {
  let batch = new WriteBatch();
  const writers = (await openStores(engine)).map(({ partitionId, catalogue }) => {
    const row = catalogue.services().get(service);
    if (row === undefined || row.pass !== undefined)
      throw new Error("The node was stopped too early");
    const key = CATALOGUED_SERVICE_LAYOUT.key(
      prefixOfLayout(CATALOGUED_SERVICE_LAYOUT, partitionId),
      service,
    );
    batch.put(key, CATALOGUED_SERVICE_LAYOUT.encode({ ...row, sinceMs: options.writtenAtMs }));
    return writerOf(partitionId, row, options);
  });
  let written = Promise.resolve();
  for (let index = 0; index < count; index++) {
    const scope = `t${Math.floor(index / TENANT_OBJECTS)}`;
    const instance = serviceInstanceKeyOf({ scope, service, key: `chat-${index}` });
    const partitionId = uniformPartitionOfKey(instancePartitionKey(instance), PARTITION_IDS.length);
    writers[partitionId]?.(batch, { instance, scope, index });
    if (batch.count < BATCH_ROWS && index < count - 1) continue;
    await written;
    written = engine.write(batch);
    batch = new WriteBatch();
  }
  await written;
  await engine.flush();
}

function writerOf(
  partitionId: number,
  { epoch, fields }: CataloguedService,
  options: ObjectOptions,
) {
  const { writtenAtMs: sinceMs, listsKeys } = options;
  const instances = instanceFormat(partitionId, createCacheBudgets(), new KnownScopes(partitionId));
  const prefix = (table: number) => tablePrefix(partitionId, table);
  const queue = concat(prefix(TABLES.objectQueue), textKey(`${service}/`));
  return (batch: WriteBatch, object: { instance: string; scope: string; index: number }): void => {
    const { instance, scope, index } = object;
    // The objects of one tenant were not written one after the other.
    const atMs = sinceMs + ((index * 7_919) % 1_000_003);
    const times = { writtenAtMs: atMs, queuedAtMs: atMs };
    const facts = { ...IDLE, stateKeys: listsKeys ? [COUNT_KEY] : [], times };
    const value = encodeJson(index % 100);
    batch.put(instances.key(instance), instances.encode(facts, instance));
    batch.put(concat(instancePrefix(prefix(TABLES.state), instance), textKey(COUNT_KEY)), value);
    batch.put(concat(queue, uint64Key(atMs), textKey(instance)), EMPTY);
    const read = indexFieldReader(() => value);
    const values = fields.map(({ number, source }) => [number, read(source)] as const);
    batch.put(
      concat(prefix(TABLES.objectValues), textKey(`${epoch}/${instance}`)),
      encodeJson(values),
    );
    for (const [field, each] of values) {
      const [start, position] = [
        indexFieldPrefix(partitionId, field),
        indexPositionOf(each, instance),
      ];
      for (const space of [scope, ALL_SCOPES])
        batch.put(indexEntryKey(start, space, position), EMPTY);
    }
  };
}
