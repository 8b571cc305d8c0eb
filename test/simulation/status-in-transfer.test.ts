// Method: three whole nodes under virtual time. The status is read at each moment of a transfer.
import { expect, test } from "vitest";
import { AccountCluster } from "./nodes/account-cluster.ts";
import { leaderOf } from "./nodes/node-checks.ts";

test("a transfer of leadership never shows as a partition without a leader", async () => {
  const { world, cluster, servers } = await AccountCluster.start(3);
  const nodeId = servers.find((server) => server !== leaderOf(servers, 0))?.nodeId;
  const answers = [];

  const transfer = cluster.operate("partitions.transfer", { partitionId: 0, nodeId });
  for (let look = 0; look < 60; look++) {
    answers.push(cluster.operate("cluster.status", {}));
    await world.runFor(0.5);
  }

  const [, ...statuses] = await world.settle(Promise.all([transfer, ...answers]), 10_000);
  const leaders = (statuses as { partitions: { leaderNode?: number }[] }[]).map(
    ({ partitions }) => partitions[0]?.leaderNode,
  );
  expect([...new Set(leaders)]).toEqual([expect.any(Number), nodeId]);
});
