// Method: three whole nodes under virtual time. A drain moves the only replica of a partition.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const CALLS = 400;

async function startShop() {
  const charges: unknown[] = [];
  const order: Handler = async (attempt, input) => {
    await attempt.run("wait", () => bank.deployment.pause(1 + Number(input) * 3));
    await attempt.run("charge", async () => void charges.push(input));
  };
  const retention = { journalRetention: 0, idempotencyRetention: 0 };
  const bank: BackedUpBank = await BackedUpBank.start({
    seed: 3,
    machines: 3,
    services: [{ name: "Shop", ty: "SERVICE", ...retention, handlers: [{ name: "order" }] }],
    handlers: new Map([["Shop/order", order]]),
    settings: {
      nodeCopies: 1,
      partitionCount: 1,
      digestIntervalMs: 0,
      concurrentAttemptsMax: CALLS,
    },
  });
  const { world, cluster } = bank;
  await world.runFor(10_000);
  const leader = assertPresent(leaderOf(cluster.servers, 0), "the partition is led");
  const draining = { nodeId: leader.nodeId, workerState: "draining" };
  const drain = () => void cluster.operate("nodes.setWorkerState", draining);
  return { charges, world, cluster, leader, drain };
}

const call = (server: SimServer, json: number) =>
  server.ask({ port: "ingress", method: "POST", path: "/Shop/order", json });

test("calls without retention that were accepted before the move run once", async () => {
  const { charges, world, cluster, leader, drain } = await startShop();
  for (let json = 0; json < CALLS; json++) void call(leader, json);
  await world.runFor(100);

  drain();
  await world.runFor(15_000);

  expect(leaderOf(cluster.servers, 0)).not.toBe(leader);
  expect([new Set(charges).size, charges.length]).toEqual([CALLS, CALLS]);
});

test("a node that starts finds the leaving leader while the move's target is down", async () => {
  const { world, cluster, leader, drain } = await startShop();
  const placement = () => leader.cluster?.table.find(0);
  drain();
  await world.runUntil(() => placement()?.leaving?.length === 1, 20_000, "the move");
  const others = cluster.servers.filter((server) => server !== leader);
  const isTarget = ({ nodeId }: SimServer) => nodeId === placement()?.replicas[0]?.nodeId;
  const target = assertPresent(others.find(isTarget), "the move has a target");
  const third = assertPresent(
    others.find((server) => server !== target),
    "there are three nodes",
  );
  const targetId = target.nodeId;
  target.crash();
  await world.runFor(3_000);
  third.crash();
  third.start();
  await world.runFor(5_000);

  const answer = await world.settle(call(third, 0), 60_000);

  // The move has not been given up yet, so the leaving replica has answered.
  expect([answer?.status, placement()?.replicas[0]?.nodeId]).toEqual([200, targetId]);
});
