import { expect, test } from "vitest";
import { wholePartitionRange } from "#runtime/partition-store/index";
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

test("a recovery is refused while a damaged survivor lacks the space to repair itself", async () => {
  const trial = await AccountCluster.start(3, { partitionCount: 1 });
  const [lost, damaged, intact] = trial.servers as [SimServer, SimServer, SimServer];
  damaged.storeSpace = { usedBytes: 4e9, freeBytes: 4e9 };
  damaged.storage.damage.push(wholePartitionRange(0));
  const json = { name: "first", amount: 1 };
  void intact.ask({ port: "ingress", method: "POST", path: "/Account/new/add", json });
  await trial.world.runFor(2_000);
  lost.crash();
  await trial.world.runFor(240_000);

  const request = { partitionId: 0, survivors: [intact.nodeId], acceptDataLoss: true };
  await expect(trial.operate("partitions.unsafeRecover", request)).rejects.toThrow(
    "mend what that node's health reports",
  );
  damaged.storeSpace = { usedBytes: 4e9, freeBytes: 1e10 };
  await trial.world.runFor(240_000);

  await trial.callAll(intact);
});
