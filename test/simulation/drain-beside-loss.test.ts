// Method: whole nodes under virtual time. A drain of one of three machines leaves two voters.
import { expect, test } from "vitest";
import { AccountCluster } from "./nodes/account-cluster.ts";

test.for([1, 2] as const)(
  "a drain keeps all voters if machine %i has just been lost, and nobody has noticed",
  async (index) => {
    const trial = await AccountCluster.start(3);
    const { cluster, world, servers } = trial;
    const [drained, lost, other] = [servers[0], servers[index], servers[index === 1 ? 2 : 1]];
    // A machine that loses its power closes no connection.
    cluster.cut([lost], [drained, other]);
    lost.crash();
    await world.runFor(100);

    await trial.operate("nodes.setWorkerState", {
      nodeId: drained.nodeId,
      workerState: "draining",
    });
    await world.runFor(5_000);

    expect(other.cluster?.groups().map(({ confState }) => confState.voters.length)).toEqual([
      3, 3, 3, 3,
    ]);
    await trial.callAll(other);

    cluster.faults.heal();
    lost.start();
    await world.runUntil(() => drained.host?.partitionIds.length === 0, 30_000, "the drain's end");
  },
);

test("random faults lose no disk while both nodes of one of three machines are drained", async () => {
  const { cluster, servers, world } = await AccountCluster.start(3, { threads: 2 });
  await world.runFor(5_000);
  for (const server of servers.slice(4)) cluster.faults.drain(server);
  const runs = servers.map(({ run }) => run);
  cluster.faults.kinds = ["wipe"];

  for (let count = 0; count < 20; count++) cluster.faults.act();

  expect(servers.filter(({ run }) => !runs.includes(run)).map(({ name }) => name)).toEqual([]);
});
