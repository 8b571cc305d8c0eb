// Method: whole nodes under virtual time, whose backups fail for a long time; the store counts.
import { expect, test } from "vitest";

import { MemoryStore, unavailable } from "../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, type BankOptions } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";

const MINUTE_MS = 60_000;

async function start(backup: BankOptions["backup"] & object, machines = 1) {
  const settings = { partitionCount: 3, digestIntervalMs: 0, nodeCopies: 1 };
  const bank = await BackedUpBank.start({ seed: 1, machines, settings, backup });
  await bank.transfer(12);
  return bank;
}

function partsIn(store: MemoryStore): string[] {
  return store.keys().filter((key) => key.includes("/parts/"));
}

test("backups that fail at their end are begun less and less often", async () => {
  const bank = await start({ intervalMs: 4 * MINUTE_MS });
  let attempts = 0;
  bank.store.onPut = (key) => {
    if (!key.includes("/manifests/")) return;
    attempts++;
    throw unavailable();
  };
  await bank.world.runUntil(() => attempts > 0, 10 * MINUTE_MS);
  await bank.world.runFor(9 * MINUTE_MS);
  bank.store.onPut = undefined;
  await bank.world.runFor(4 * MINUTE_MS);

  // Five attempts each, after pauses of 1, 2 and 4 minutes; the next one is no longer.
  expect(attempts).toBe(20);
  expect(await bank.whenBackedUp()).toMatchObject({ count: 2 });
});

test("a backup that fills the store gives the room back", async () => {
  const bank = await start({ intervalMs: undefined });
  bank.store.onPut = () => {
    if (partsIn(bank.store).length > 0) throw unavailable();
  };

  const { failure } = await bank.backUp();
  await bank.world.runFor(2_000);

  expect(failure?.reason).toBe("Gone");
  expect(bank.store.puts.some((key) => key.includes("/parts/"))).toBe(true);
  expect(partsIn(bank.store)).toEqual([]);
});

test("a node whose folder is not shared writes nothing there, since no node would remove it", async () => {
  const bank = await start({ intervalMs: undefined }, 2);
  const { servers, partitionIds } = bank.cluster;
  const own = new MemoryStore();
  const findOther = () =>
    partitionIds.map((id) => leaderOf(servers, id)).find((it) => it !== leaderOf(servers, 0));
  await bank.world.runUntil(() => findOther() !== undefined, 5 * MINUTE_MS);
  const other = findOther();
  other?.crash();
  Object.assign(other?.environment.archive ?? {}, { store: own });
  bank.cluster.startAll();
  await bank.world.runFor(10_000);

  const { failure } = await bank.backUp();

  expect(failure?.reason).toContain("has to be shared");
  expect([...partsIn(own), ...partsIn(bank.store)]).toEqual([]);
});
