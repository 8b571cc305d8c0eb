/** Copying the files of an aged store takes a small part of the time that aging another would. */
import { cp, rm } from "node:fs/promises";
import { type KeyValueEngine, type KeyValueRow, openRocksDbEngine, WriteBatch } from "#engine";
import { prefixEnd, TABLES, tablePrefix } from "#runtime/partition-store/keys";
import { PARTITION_COUNT } from "./site.ts";

/** `copyRows` writes to these tables. */
const AGED_TABLES = [
  TABLES.invocation,
  TABLES.journal,
  TABLES.expiry,
  TABLES.instance,
  TABLES.state,
].sort((left, right) => left - right);

/**
 * Gives a stopped node the aged tables of another, which has applied the same calls. It keeps its
 * other rows, since they say how far it has applied its own log.
 */
export async function cloneStore(source: string, target: string): Promise<void> {
  const before = await openRocksDbEngine(target);
  const own: KeyValueRow[] = [];
  for await (const row of readOtherRows(before)) own.push(row);
  await before.close();
  await rm(target, { recursive: true });
  await cp(source, target, { recursive: true });
  const clone = await openRocksDbEngine(target);
  const batch = new WriteBatch();
  for await (const { key } of readOtherRows(clone)) batch.delete(key);
  for (const { key, value } of own) batch.put(key, value);
  await clone.write(batch);
  await clone.flush();
  await clone.close();
}

async function* readOtherRows(engine: KeyValueEngine): AsyncIterable<KeyValueRow> {
  let start: Uint8Array = new Uint8Array(0);
  for (let partitionId = 0; partitionId < PARTITION_COUNT; partitionId++) {
    for (const table of AGED_TABLES) {
      const end = tablePrefix(partitionId, table);
      yield* engine.iterate({ start, end });
      start = prefixEnd(end);
    }
  }
  yield* engine.iterate({ start, end: new Uint8Array(0) });
}
