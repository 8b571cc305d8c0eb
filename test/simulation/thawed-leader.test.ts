// Method: three whole nodes under virtual time. A leader freezes or is cut off while calls run.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const [CALLS, STEPS] = [20, 10];

async function startShop() {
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
  const ids: string[] = [];
  for (let json = 0; json < CALLS; json++) {
    void leader
      .ask({ port: "ingress", method: "POST", path: "/Shop/order/send", json })
      .then((answer) =>
        ids.push(JSON.parse(Buffer.from(answer?.body ?? "").toString()).invocationId),
      );
    await world.runFor(3);
  }
  return { ledger, world, cluster, leader, ids };
}

test("a leader that thaws starts no step that its successor has recorded", async () => {
  const { ledger, world, leader } = await startShop();
  await world.runFor(33);
  leader.freeze();
  await world.runFor(6_000);
  const { starts } = ledger;
  expect(ledger.ended.size).toBe(CALLS);

  leader.thaw();
  await world.runFor(10_000);

  expect(ledger.starts).toBe(starts);
});

test("a leader whose peers are leaving answers no read while it is cut off", async () => {
  const { world, cluster, leader, ids } = await startShop();
  const placement = () => leader.cluster?.table.find(0);
  void cluster.operate("config.set", { nodeCopies: 1 }).catch(() => undefined);
  await world.runUntil(() => placement()?.replicas.length === 1, 1_000, "a lower replication");
  expect(placement()?.leaving).toHaveLength(2);

  cluster.cut(
    [leader],
    cluster.servers.filter((server) => server !== leader),
  );
  const path = `/restate/invocation/${ids.at(-1)}/output`;
  const reading = leader.ask({ port: "ingress", method: "GET", path });

  expect((await world.settle(reading, 60_000))?.status).toBe(503);
});
