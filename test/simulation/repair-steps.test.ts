// Method: three whole nodes under virtual time. The leader's store fails while long steps run.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { wholePartitionRange } from "#runtime/partition-store/index";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import { damageStore } from "./nodes/store-damage.ts";

const STEP_MS = 90_000;

test.each(["passes", "stops a replica", "meets a crash"])(
  "a read error that %s repeats no step",
  async (kind) => {
    const ledger = { starts: [] as string[], ended: new Set() };
    const order: Handler = async (attempt, input) => {
      for (const [name, ms] of Object.entries({ pay: STEP_MS, ship: 10 }))
        await attempt.run(name, async () => {
          ledger.starts.push(`${name} ${input}`);
          await bank.deployment.pause(ms);
        });
      ledger.ended.add(input);
    };
    const bank: BackedUpBank = await BackedUpBank.start({
      seed: 1,
      machines: 3,
      services: [{ name: "Shop", ty: "SERVICE", handlers: [{ name: "order" }] }],
      handlers: new Map([["Shop/order", order]]),
      settings: {
        nodeCopies: 2,
        partitionCount: 1,
        digestIntervalMs: 0,
        concurrentAttemptsMax: 100,
      },
    });
    const { world, cluster } = bank;
    await world.runFor(10_000);
    const leader = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
    for (const json of [1, 2])
      void leader.ask({ port: "ingress", method: "POST", path: "/Shop/order/send", json });
    await world.runFor(1_000);

    damageStore(leader, 0);
    leader.run?.engine?.scan(wholePartitionRange(0)).catch((error) => {
      if (kind !== "passes") leader.host?.processor(0)?.log.fail(error);
    });
    await world.runFor(100);
    if (kind === "passes") leader.storage.damage.length = 0;
    await world.runFor(20_000);
    if (kind === "meets a crash") {
      const peer = cluster.servers.find((server) => server !== leader);
      peer?.crash();
      await world.runFor(3 * STEP_MS);
      peer?.start();
    }
    await world.runFor(STEP_MS);

    expect(ledger.starts.toSorted()).toEqual(["pay 1", "pay 2", "ship 1", "ship 2"]);
    expect([ledger.ended.size, leader.restarts]).toEqual([2, 1]);
  },
);
