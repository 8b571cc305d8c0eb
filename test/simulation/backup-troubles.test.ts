// Method: whole nodes under virtual time; each test lets one thing happen at a bad moment.
import { expect, test } from "vitest";

import { chooseRestorePoint } from "#backup/backups/index";
import { MemoryStore, unavailable } from "../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, type BankOptions, movedBy } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";

const ON_REQUEST = { intervalMs: undefined };
const CONTINUOUS = { intervalMs: undefined, archiveIntervalMs: 1_000 };

function start(backup: BankOptions["backup"] & object, more: Partial<BankOptions> = {}) {
  const settings = { partitionCount: 2, digestIntervalMs: 0 };
  return BackedUpBank.start({ seed: 1, machines: 1, settings, backup, ...more });
}

async function countIn(bank: BackedUpBank, wish: Parameters<BackedUpBank["restored"]>[0]) {
  return movedBy(bank.orders, await (await bank.restored(wish)).finish()).length;
}

function isAlive({ store }: BackedUpBank): boolean {
  return store.keys().some((key) => key.endsWith("/alive.json"));
}

test("the store shows that a cluster works from its first backup to its stop", async () => {
  const bank = await start(ON_REQUEST);

  await bank.backUp();
  const wasAlive = isAlive(bank);
  await bank.world.settle(bank.cluster.servers[0]?.stop() ?? Promise.reject(), 60_000);

  expect([wasAlive, isAlive(bank)]).toEqual([true, false]);
});

test("the store shows that a cluster works while its nodes restart in turn", async () => {
  const bank = await start(ON_REQUEST, { machines: 3 });
  await bank.backUp();
  await bank.world.runFor(25_000);

  for (let round = 0; round < 4; round++) {
    const before = bank.store.puts.length;
    await bank.world.settle(leaderOf(bank.cluster.servers, 0)?.stop() ?? Promise.reject(), 60_000);
    expect(isAlive(bank)).toBe(true);
    bank.cluster.startAll();
    await bank.world.runFor(7_000);
    expect(bank.store.puts.slice(before).join()).toContain("/alive.json");
  }
});

test("retention keeps the moments after a backup that has no place in the archive", async () => {
  const bank = await start({ ...CONTINUOUS, keptCount: 1, keptMs: 30_000 });
  await bank.world.runFor(5_000);
  bank.storeFaults.delayMsMax = 300;
  await bank.operate("backups.create", { name: "resumed" });
  bank.cluster.servers[0]?.crash();
  bank.storeFaults.delayMsMax = 5;
  bank.cluster.startAll();
  await bank.world.runFor(40_000);
  await bank.transfer(3);
  const restoreAtMs = bank.world.wallMs;
  await bank.transfer(2);
  await bank.backUp({ name: "next" });

  expect(await countIn(bank, { restoreAtMs })).toBe(3);
  await bank.world.runFor(40_000);
  await bank.backUp({ name: "last" });
  expect((await bank.list()).backups.map(({ name }) => name)).toEqual(["next", "last"]);
});

test.each([0, 4])(
  "a backup counts if the store's last answer is lost, after %i failed attempts",
  async (failures) => {
    const bank = await start(ON_REQUEST);
    const { store } = bank;
    let left = 5 + failures;
    store.onPut = (key) => {
      if (key.includes("/manifests/") && left-- > 0) throw unavailable();
    };
    await bank.backUp({ name: "failed" });
    store.onWritten = (key) => {
      if (!key.endsWith("catalog.json") || !store.puts.at(-2)?.includes("/manifests/")) return;
      throw unavailable();
    };

    const { last, failure } = await bank.backUp({ name: "made" });

    expect([last?.name, failure]).toEqual(["made", undefined]);
  },
);

test("a request for an image that arrives again, late, does not spoil the backup", async () => {
  const bank = await start(ON_REQUEST);
  await bank.transfer(5);
  bank.store.onPut = async (key) => {
    const id = Number(/\/parts\/0\/(\d+)-/.exec(key)?.[1]);
    if (Number.isNaN(id)) return;
    bank.store.onPut = undefined;
    const request = { partitionId: 1, name: "backups.open", request: id };
    await bank.cluster.servers[0]?.host?.inspect(request);
  };

  await bank.backUp();

  expect(await countIn(bank, {})).toBe(5);
});

test("backups go on when those that are kept have more parts than a listing may have", async () => {
  const store = new MemoryStore();
  const list = store.list.bind(store);
  store.list = async (prefix) => {
    const objects = await list(prefix);
    if (objects.length > 8) throw new Error("Too many objects");
    return objects;
  };
  const bank = await start({ ...ON_REQUEST, keptCount: 10 }, { store });
  await bank.transfer(5);

  for (let made = 1; made <= 10; made++) {
    const { count, failure } = await bank.backUp({ name: `full-${made}`, isFull: true });
    expect([count, failure]).toEqual([made, undefined]);
  }
});

test("a node that has lost its disk joins a restored cluster whose settings still restore", async () => {
  const original = await start(ON_REQUEST);
  await original.transfer(3);
  await original.backUp();
  const { store } = original;
  const restore = { restore: "paused", wallMs: original.world.wallMs } as const;
  const bank = await start(ON_REQUEST, { seed: 2, machines: 3, store, restore });
  await bank.world.runFor(10_000);
  await bank.operate("cluster.release");
  await bank.backUp();
  // The settings now lead to a backup of the restored cluster itself.
  await bank.world.runFor(40_000);
  const { manifest } = await chooseRestorePoint(store, {});
  expect(manifest.clusterFingerprint).toBe((await bank.list()).clusterFingerprint);
  const server = bank.cluster.servers[2];
  server?.crash();
  server?.wipe();
  // A real call waits for its connection. A simulated one fails, so the links have to be up first.
  bank.storeFaults.delayMsMax = 1_000;

  const hasJoined = () => server?.host !== undefined;
  await bank.cluster.until(hasJoined, 60_000, () => "the node has not joined");

  expect(movedBy(original.orders, await bank.finish())).toHaveLength(3);
});
