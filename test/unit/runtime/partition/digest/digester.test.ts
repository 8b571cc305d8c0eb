import { expect, test } from "vitest";
import type { Logger } from "#base/logger";
import { MemoryEngine, WriteBatch } from "#engine";
import { Digester } from "#runtime/partition/digest/digester";
import { sequenceKey, TABLES, tablePrefix } from "#runtime/partition-store/keys";

/** With its key and the fixed amount, a row counts 1 KiB, so there are ten steps of 256 rows. */
const [ROWS, VALUE_BYTES] = [2_560, 501];
const ALL_BYTES = ROWS * 1_024;
const SLICE = { from: new Uint8Array(0), bytesMax: ALL_BYTES / 2, equalAtMs: undefined };
const logger = { warn: (text: string) => expect.fail(text) } as unknown as Logger;

test.for([
  ["a slice", { slice: SLICE, format: 8 }, [100, ALL_BYTES / 2]],
  ["a slice before an operator's turn", { slice: SLICE, format: 8, hurry: 1 }, [10, ALL_BYTES / 2]],
  ["a whole partition before the upgrade", { format: 7 }, [200, ALL_BYTES]],
  ["the same for an operator", { format: 7, hurry: 1 }, [20, 0]],
  ["a whole partition after the upgrade", { format: 8 }, [20, 0]],
] as const)("the pauses and the charged bytes of %s", async ([, given, expected]) => {
  const [engine, batch] = [new MemoryEngine(), new WriteBatch()];
  for (let row = 0; row < ROWS; row++) {
    batch.put(sequenceKey(tablePrefix(1, TABLES.outbox), row), new Uint8Array(VALUE_BYTES));
  }
  await engine.write(batch);
  let pausedMs = 0;
  const after = (delayMs: number, run: () => void) => {
    pausedMs += delayMs;
    queueMicrotask(run);
    return { cancel: () => undefined };
  };
  const digester = new Digester({
    engine,
    scheduler: { after },
    clock: { nowMs: () => pausedMs, monotonicMs: () => pausedMs },
    logger,
    // This budget asks for a millisecond of rest for each byte.
    scans: { charge: (_scan, bytes) => bytes },
    format: () => given.format,
  });
  if ("hurry" in given) digester.hurry();

  const computed = await digester.compute(1, "slice" in given ? given.slice : undefined);

  expect([pausedMs, computed?.restMs]).toEqual(expected);
});
