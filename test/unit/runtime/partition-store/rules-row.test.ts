// A partition has up to 10,000 concurrency rules, which change rarely.
import { expect, test } from "vitest";
import type { WriteBatch } from "#engine";
import { MemoryEngine } from "#engine";
import { PARTITION_ID, RELEASED, ROOMY, TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";
import { partitionDigest } from "#runtime/partition-store/index";

class CountingEngine extends MemoryEngine {
  bytes = 0;

  override async write(batch: WriteBatch): Promise<void> {
    this.bytes += batch.bytes;
    await super.write(batch);
  }
}

const RULES = Array.from({ length: 3_000 }, (_, i) => ({
  kind: "limit" as const,
  pattern: `scope-${i}`,
  concurrency: i,
}));

async function start(formats: typeof RELEASED) {
  const engine = new CountingEngine();
  const partition = await TestPartition.open(ROOMY, engine, undefined, formats);
  await partition.apply({ kind: "update-rules", rules: RULES });
  await partition.flush();
  return { engine, partition };
}

const digestOf = (engine: MemoryEngine) =>
  partitionDigest(engine.snapshot(), PARTITION_ID, async () => undefined);

test("rules are written when they change, and not with every call", async () => {
  const { engine, partition } = await start(RELEASED);
  expect(engine.bytes).toBeGreaterThan(10 * RULES.length);
  engine.bytes = 0;

  for (let i = 0; i < 10; i++) {
    await partition.apply(invoke(local(`${i}`)));
    await partition.flush();
  }

  expect(engine.bytes).toBeLessThan(10 * 1_000);
  expect((await partition.crash()).store.rules()).toEqual(RULES);
});

test("they get their own row when the upgrade is finished, and the state is the same", async () => {
  const formats = { format: () => 3 };
  const { engine, partition } = await start(formats);
  const before = await digestOf(engine);
  formats.format = () => 4;

  partition.store.requireWrite();
  await partition.flush();

  expect(await digestOf(engine)).toBe(before);
  const again = await TestPartition.open(ROOMY, engine);
  expect(again.store.rules()).toEqual(RULES);
  await again.apply({ kind: "update-rules", rules: RULES.slice(1) });
  await again.flush();
  expect((await again.crash()).store.rules()).toEqual(RULES.slice(1));
  expect(await digestOf(engine)).not.toBe(before);
});
