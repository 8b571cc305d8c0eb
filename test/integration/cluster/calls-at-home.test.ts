// Calls of services stay with the node that took them. Needs the built server.
import { expect, test } from "vitest";
import { TestCluster } from "../../faults/failover/cluster.ts";

const CALLS = 300;
/** Spread evenly, two of three calls leave; even the busiest node keeps a third by intent. */
const LEAVING_MAX = CALLS * 0.55;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;

test("few calls of services are passed on to other nodes", { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.ofThree({ partitionCount: 12 });
  await cluster.deploy();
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
});
