// Whole tables are read in pages whose length follows the size of the rows: each row comes once.
import { expect, test } from "vitest";
import { type InvocationId, invocationIdFromBytes, invocationIdToBytes } from "#core/model/index";
import { WriteBatch } from "#engine";
import { CountingEngine } from "#fixtures/counting-engine";
import { PARTITION_ID } from "#fixtures/partition";
import { local } from "#fixtures/partition-commands";
import { PartitionTables } from "#runtime/partition-store/index";
import { invocationKey, TABLES, tablePrefix } from "#runtime/partition-store/keys";

test.each<[string, readonly number[]]>([
  ["small", Array(700).fill(10)],
  ["large", Array(9).fill(900_000)],
  ["small and large", [...Array(300).fill(10), 3_000_000, 10, 3_000_000, ...Array(300).fill(10)]],
  ["a whole page of", Array(64).fill(10)],
])("all invocations are read once: %s rows", async (_size, sizes) => {
  const engine = new CountingEngine();
  const prefix = tablePrefix(PARTITION_ID, TABLES.invocation);
  const ids = sizes.map((_, i) => local(`one ${i}`));
  const batch = new WriteBatch();
  for (const [i, id] of ids.entries()) {
    batch.put(invocationKey(prefix, id), new Uint8Array(sizes[i] as number));
  }
  await engine.write(batch);

  const tables = new PartitionTables(engine, PARTITION_ID);
  const found: string[] = [];
  const read = await engine.during(async () => {
    for await (const { id } of tables.storedInvocations()) found.push(invocationIdFromBytes(id));
  });
  const behind: string[] = [];
  const fifth = invocationIdToBytes(found[4] as InvocationId);
  for await (const { id } of tables.storedInvocations(fifth))
    behind.push(invocationIdFromBytes(id));
  expect(behind).toEqual(found.slice(5));

  expect(found.sort()).toEqual(ids.sort());
  expect(read.rows).toBe(sizes.length);
});
