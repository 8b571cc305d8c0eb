import { expect, test } from "vitest";
import type { Logger } from "#base/logger";
import { MemoryEngine, WriteBatch } from "#engine";
import { Digester } from "#runtime/partition/digest/digester";
import { sequenceKey, TABLES, tablePrefix } from "#runtime/partition-store/keys";

const ROWS = 2_560;
const logger = { warn: (text: string) => expect.fail(text) } as unknown as Logger;

/** Computes some digests one after the other, and sums up the pauses that they take. */
async function digestUnder(busyShare: number, count = 1, isHurried = false) {
  const [engine, batch] = [new MemoryEngine(), new WriteBatch()];
  for (let row = 0; row < ROWS; row++) {
    batch.put(sequenceKey(tablePrefix(1, TABLES.outbox), row), Uint8Array.of(row));
  }
  await engine.write(batch);
  let pausedMs = 0;
  const after = (delayMs: number, run: () => void) => {
    pausedMs += delayMs;
    queueMicrotask(run);
    return { cancel: () => undefined };
  };
  const scheduler = { after };
  const digester = new Digester({
    engine,
    scheduler,
    clock: { nowMs: () => pausedMs, monotonicMs: () => pausedMs },
    logger,
    busyShare: () => busyShare,
  });
  if (isHurried) digester.hurry();
  const digests = new Set<string | undefined>();
  for (let i = 0; i < count; i++) digests.add(await digester.compute(1));
  return { pausedMs, digests: [...digests] };
}

test("a digest leaves a busy node's time to its calls", async () => {
  const [idle, busy] = [await digestUnder(0.3), await digestUnder(0.7)];

  expect(idle).toEqual({ pausedMs: 200, digests: [expect.stringMatching(/^[\da-f]{32}$/)] });
  expect(busy).toEqual({ pausedMs: 2_500, digests: idle.digests });
});

test("a node that stays busy delays its digests by two minutes in fifteen at most", async () => {
  const [idle, busy] = [await digestUnder(0, 60), await digestUnder(1, 60)];

  expect(busy.pausedMs - idle.pausedMs).toBeGreaterThan(100_000);
  expect(busy.pausedMs - idle.pausedMs).toBeLessThanOrEqual(120_000);
});

test("a digest that an operator waits for keeps its pace on a busy node", async () => {
  expect(await digestUnder(1, 3, true)).toEqual(await digestUnder(0, 3));
});
