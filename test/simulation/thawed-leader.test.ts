// Method: three whole nodes under virtual time. A leader freezes with results on their way.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const [CALLS, STEPS] = [20, 10];

test("a leader that thaws starts no step that its successor has recorded", async () => {
  const ledger = { starts: 0, ended: new Set() };
  const order: Handler = async (attempt, input) => {
    for (let step = 0; step < STEPS; step++)
      await attempt.run(`step ${step}`, async () => {
        ledger.starts++;
        await bank.deployment.pause(10);
      });
    ledger.ended.add(input);
  };
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 1,
    machines: 3,
    services: [{ name: "Shop", ty: "SERVICE", handlers: [{ name: "order" }] }],
    handlers: new Map([["Shop/order", order]]),
    settings: { nodeCopies: 2, partitionCount: 1, digestIntervalMs: 0, concurrentAttemptsMax: 100 },
  });
  const { world, cluster } = bank;
  await world.runFor(10_000);
  const leader = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
  for (let json = 0; json < CALLS; json++) {
    void leader.ask({ port: "ingress", method: "POST", path: "/Shop/order/send", json });
    await world.runFor(3);
  }
  await world.runFor(33);
  leader.freeze();
  await world.runFor(6_000);
  const { starts } = ledger;
  expect(ledger.ended.size).toBe(CALLS);

  leader.thaw();
  await world.runFor(10_000);

  expect(ledger.starts).toBe(starts);
});
