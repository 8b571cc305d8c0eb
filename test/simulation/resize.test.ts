import { expect, test } from "vitest";
import { BackedUpBank, movedBy } from "./nodes/backed-up-bank.ts";

test("a backup under load balances with fewer and with more partitions", async () => {
  const bank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    settings: { partitionCount: 4 },
    backup: { intervalMs: undefined, archiveIntervalMs: undefined },
  });
  let isWorking = true;
  const clients = Array.from({ length: 8 }, () => bank.work(() => isWorking));
  bank.cluster.delay([1, 120]);
  await bank.world.runFor(2_000);
  const acknowledged = bank.orders.filter((order) => order.acknowledgedMs !== undefined);
  await bank.backUp();
  isWorking = false;
  await bank.world.settle(Promise.all(clients), 60_000);

  const copies = [];
  for (const restorePartitions of [4, 1, 3, 9]) {
    const copy = await bank.restored({ restoreBackup: "latest", restorePartitions });
    const moved = movedBy(bank.orders, await copy.finish());
    copies.push({ partitions: copy.cluster.partitionIds.length, moved });
    expect(copy.attempted.size).toBeGreaterThan(0);
  }

  const { moved } = copies[0] ?? {};
  expect(copies).toEqual([4, 1, 3, 9].map((partitions) => ({ partitions, moved })));
  expect(moved).toEqual(expect.arrayContaining(acknowledged.map(({ name }) => name)));
});
