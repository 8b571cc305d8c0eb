// Calls that need no forwarding between nodes. Needs the built server.
import { connect, rpc } from "@restatedev/restate-sdk-clients";
import { afterAll, beforeAll, expect, test } from "vitest";
import { clusterFetch } from "#libraries/client/index";
import { TestCluster } from "../../faults/failover/cluster.ts";

const CALLS = 300;
/** Spread evenly, two of three calls leave; even the busiest node keeps a third by intent. */
const LEAVING_MAX = CALLS * 0.55;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.ofThree({ partitionCount: 12 });
  await cluster.deploy();
  await cluster.spreadLeaders();
}, TIMEOUT_MS);

afterAll(() => cluster?.dispose(), TIMEOUT_MS);

async function countForwards(): Promise<number> {
  let sum = 0;
  for (const { addresses } of cluster.nodes) {
    const metrics = await (await fetch(`http://${addresses.node}/metrics`)).text();
    sum += Number(/^stet_partition_forwards_sent_total\{[^}]*\} (\d+)$/m.exec(metrics)?.[1]);
  }
  return sum;
}

test("few calls of services are passed on to other nodes", { timeout: TIMEOUT_MS }, async () => {
  const before = await countForwards();
  const calls = Array.from({ length: CALLS }, () =>
    fetch(`http://${cluster.nodes[0]?.addresses.ingress}/Walk/go`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: "0",
    }),
  );
  for (const answer of await Promise.all(calls)) expect(answer.status).toBe(200);

  expect((await countForwards()) - before).toBeLessThan(LEAVING_MAX);
});

test("clusterFetch finds leaders, and outlives a node", { timeout: TIMEOUT_MS }, async () => {
  const urls = cluster.nodes.map(({ addresses }) => `http://${addresses.ingress}`);
  const stet = connect({ url: urls[0] as string, fetch: clusterFetch({ urls }) });
  const keys = Array.from({ length: 20 }, (_, index) => `kéy/${index}`);
  const add = (key: string, scope?: string) =>
    stet.call({
      service: "Cell",
      handler: "add",
      key,
      parameter: undefined,
      ...(scope && { scope }),
    });
  const walk = (idempotencyKey: string) =>
    stet.call({ service: "Walk", handler: "go", parameter: 0, opts: rpc.opts({ idempotencyKey }) });
  await Promise.all(keys.map((key) => add(key)));

  const before = await countForwards();
  await Promise.all(
    keys.flatMap((key, index) => [add(key), add(key, `scope-${index}`), walk(`walk-${index}`)]),
  );
  // Without `clusterFetch`, about 40 of these 60 calls are forwarded. The margin is for the nodes'
  // own requests, and for a leader that moves.
  expect((await countForwards()) - before).toBeLessThan(10);

  await cluster.kill(0);
  expect(await Promise.all(keys.map((key) => add(key)))).toEqual(keys.map(() => 3));
});
