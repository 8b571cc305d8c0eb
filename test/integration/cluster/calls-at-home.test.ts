// Calls of services stay with the node that took them. Needs the built server.
import { expect, test } from "vitest";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { DeploymentProcess } from "../../faults/failover/deployment-process.ts";
import { createNetwork } from "../../faults/failover/network.ts";

const CALLS = 300;
/** Spread evenly, two of three calls leave; even the busiest node keeps a third by intent. */
const LEAVING_MAX = CALLS * 0.55;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;

test("few calls of services are passed on to other nodes", { timeout: TIMEOUT_MS }, async () => {
  const network = await createNetwork(3);
  const options = { target: "stet", network, nodeCount: 3, partitionCount: 12 } as const;
  const cluster = await TestCluster.start(options);
  const deployment = await DeploymentProcess.start(network.deploymentHost);
  try {
    await cluster.register(deployment.uri);
    await cluster.spreadLeaders();
    const { ingress, node } = cluster.nodes[0]?.addresses ?? {};
    const calls = Array.from({ length: CALLS }, () =>
      fetch(`http://${ingress}/Walk/go`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: "0",
      }),
    );
    for (const answer of await Promise.all(calls)) expect(answer.status).toBe(200);

    const metrics = await (await fetch(`http://${node}/metrics`)).text();
    const sent = /^stet_partition_forwards_sent_total\{[^}]*\} (\d+)$/m.exec(metrics)?.[1];
    expect(Number(sent ?? Number.NaN)).toBeLessThan(LEAVING_MAX);
  } finally {
    deployment.stop();
    await cluster.dispose();
    network.close();
  }
});
