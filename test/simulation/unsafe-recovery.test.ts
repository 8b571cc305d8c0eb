import { expect, test } from "vitest";
import { AccountCluster } from "./nodes/account-cluster.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { SimServer } from "./nodes/sim-server.ts";

test("a partition recovers if its leader is lost while another replica is rebuilt", async () => {
  const trial = await AccountCluster.start(3, { partitionCount: 1 });
  const leader = leaderOf(trial.servers, 0) as SimServer;
  const [rebuilt, survivor] = trial.servers.filter((it) => it !== leader) as [SimServer, SimServer];
  await trial.operate("partitions.rebuild", { partitionId: 0, nodeId: rebuilt.nodeId });
  leader.crash();
  await trial.world.runFor(120_000);
  expect(leaderOf(trial.servers, 0)).toBeUndefined();

  await trial.operate("partitions.unsafeRecover", { partitionId: 0, acceptDataLoss: true });
  await trial.world.runFor(20_000);

  await trial.callAll(survivor);
});
