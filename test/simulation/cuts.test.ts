// Method: three simulated nodes, where the mark of a backup reaches one of two partitions late.
// Meanwhile money moves by sends of one partition alone, so no answer brings the cut back to it.
import { expect, test } from "vitest";

import type { PartitionHost } from "#runtime/partition/index";
import { BackedUpBank, movedBy, type Order } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";

/** Longer than a leader waits before it shortens its outbox, and than a cut may take at first. */
const LATE_MS = 3_000;

/** Partition 0 is led by the first node, which is the keeper then, and 1 by the second. */
async function startApart(): Promise<{ bank: BackedUpBank; keeper: PartitionHost }> {
  const timing = { leaderBalanceIntervalMs: 0, provisionWaitMs: 2_000 };
  const settings = { partitionCount: 2, digestIntervalMs: 0, timing };
  const backup = { intervalMs: undefined };
  const bank = await BackedUpBank.start({ seed: 1, machines: 3, settings, backup });
  const { servers } = bank.cluster;
  await bank.world.runFor(10_000);
  for (const id of [0, 1]) {
    const log = leaderOf(servers, id)?.host?.processor(id)?.log;
    log?.transferLeadership(servers[id]?.nodeId ?? 0);
  }
  await bank.world.runFor(3_000);
  expect([0, 1].map((id) => leaderOf(servers, id)?.name)).toEqual(["n1", "n2"]);
  return { bank, keeper: servers[0]?.host as PartitionHost };
}

test.each([0, 1])("a backup balances though its mark reaches partition %i late", async (late) => {
  const { bank, keeper } = await startApart();
  const caller = bank.caller();
  const orders: Order[] = [];
  const move = async (): Promise<void> => {
    for (let from = 0; from < 6; from++) {
      const name = `transfer-${orders.length}`;
      const input = { name, from: `a${from}`, to: `a${from + 1}`, amount: 1 };
      const call = { name: "Ledger/append", key: "payer", input };
      orders.push({ ...input, call, askedMs: 0, id: undefined });
      await caller.invoke(call, "call");
    }
  };
  const inspect = keeper.inspect.bind(keeper);
  keeper.inspect = async (request) => {
    if (request.name === "backups.mark" && request.partitionId === late) {
      await caller.pause(200);
      await move();
      await caller.pause(LATE_MS);
    }
    return inspect(request);
  };

  await bank.backUp();
  const moved = movedBy(orders, await (await bank.restored({})).finish());

  // The first cut was too slow, and what moved during it lies before the second.
  expect(orders).toHaveLength(12);
  expect(moved.length).toBeGreaterThanOrEqual(6);
});
