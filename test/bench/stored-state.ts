/** Writes the state of objects straight into a store, which is much faster than calls. */
import { bool, encode, field, message } from "#base/wire-codec";
import { serviceInstanceKeyOf } from "#core/model/index";
import { openRocksDbEngine, WriteBatch } from "#engine";
import { uniformPartitionOfKey } from "#partitioning";
import {
  concat,
  instancePartitionKey,
  instancePrefix,
  TABLES,
  tablePrefix,
  textKey,
} from "#runtime/partition-store/keys";

export type Row = readonly [key: Uint8Array, value: Uint8Array];

/** A handler sees the state of an object only if its instance has this row. */
const HAS_STATE = encode(message({ hasRows: field(2, bool) }), { hasRows: true });
const BATCH_BYTES = 4_000_000;

/** Returns the partition of an object, and the row key for each name of its state. */
export function locateObject(service: string, key: string, partitionCount: number) {
  const instance = serviceInstanceKeyOf({ scope: undefined, service, key });
  const partitionId = uniformPartitionOfKey(instancePartitionKey(instance), partitionCount);
  const prefix = instancePrefix(tablePrefix(partitionId, TABLES.state), instance);
  const instanceKey = instancePrefix(tablePrefix(partitionId, TABLES.instance), instance);
  const instanceRow: Row = [instanceKey, HAS_STATE];
  return { partitionId, instanceRow, rowKeyOf: (name: string) => concat(prefix, textKey(name)) };
}

/** The node of this database must not run. */
export async function writeRows(database: string, rows: Iterable<Row>): Promise<void> {
  const engine = await openRocksDbEngine(database);
  let [batch, bytes] = [new WriteBatch(), 0];
  for (const [key, value] of rows) {
    if (bytes >= BATCH_BYTES) {
      await engine.write(batch);
      [batch, bytes] = [new WriteBatch(), 0];
    }
    batch.put(key, value);
    bytes += value.length;
  }
  await engine.write(batch);
  await engine.flush();
  await engine.close();
}
