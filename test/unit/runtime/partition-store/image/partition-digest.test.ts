import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { partitionDigest } from "#runtime/partition-store/index";
import { concat, TABLES, tablePrefix } from "#runtime/partition-store/keys";

test("a digest covers lengths, key and value of each row, whatever their sizes", async () => {
  const [engine, batch, expected] = [new MemoryEngine(), new WriteBatch(), createHash("sha256")];
  for (const [row, size] of [0, 10, 20_000, 20_000, 1, 100_000, 5].entries()) {
    const key = concat(tablePrefix(1, TABLES.outbox), Uint8Array.of(row));
    const value = new Uint8Array(size).fill(row);
    batch.put(key, value);
    expected.update(Float64Array.of(key.length, size)).update(key).update(value);
  }
  await engine.write(batch);

  const digest = await partitionDigest(engine, 1, async () => undefined);

  expect(digest).toBe(expected.digest("hex").slice(0, 32));
});
