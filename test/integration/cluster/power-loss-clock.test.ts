// Three processes lose power. One comes back with a wrong clock, and another comes back late.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runBuilt } from "#fixtures/run-built";
import { type ClusterNode, TestCluster } from "../../faults/failover/cluster.ts";
import { shiftClock } from "../../faults/failover/harm.ts";

const DAY_MS = 86_400_000;
const POLL = { timeout: 90_000, interval: 500 };
const runs: string[] = [];
const run = async (_: restate.Context, name: string) => void runs.push(name);
const services = [restate.service({ name: "Shop", handlers: { run } })];
const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let cluster: TestCluster;

beforeAll(async () => {
  // By default, an idempotency key that has expired early would still be there for some minutes.
  const environment = { WORKER__CLEANUP_INTERVAL: "1s" };
  cluster = await TestCluster.ofThree({ partitionCount: 3, isBreakable: true, environment });
  const host = cluster.network.deploymentHost;
  await once(deployment.listen(0, host), "listening");
  await cluster.register(`http://${host}:${(deployment.address() as AddressInfo).port}`);
});

afterAll(async () => {
  await cluster?.dispose();
  deployment.close();
});

const nodeAt = (index: number) => cluster.nodes[index] as ClusterNode;
const healthOf = async (index: number) =>
  await (await fetch(`${nodeAt(index).process.node}/health`)).text();
const losePower = () => Promise.all(cluster.nodes.map(({ index }) => cluster.kill(index)));

/** Makes 24 calls under idempotency keys, each until it succeeds. */
async function callAll(name: string, delay?: string): Promise<void> {
  const calls = Array.from({ length: 24 }, async (_, at) => {
    const url = `${nodeAt(at % 2).process.ingress}/Shop/run${delay ? `/send?delay=${delay}` : ""}`;
    const headers = { "content-type": "application/json", "idempotency-key": `${name}-${at}` };
    const call = async () => {
      const answer = await fetch(url, { method: "POST", headers, body: `"${name}-${at}"` });
      await answer.text();
      return answer.ok;
    };
    await expect.poll(call, POLL).toBe(true);
  });
  await Promise.all(calls);
}

const runsOf = (name: string) => runs.filter((each) => each.startsWith(name));

test.for([
  ["behind", -2 * DAY_MS],
  ["ahead", 2 * DAY_MS],
] as const)("with a clock two days %s, no call is early or doubled", async ([way, offsetMs]) => {
  const order = async (when: string) => {
    await callAll(`tomorrow-${way}-${when}`, "1d");
    await callAll(`payment-${way}-${when}`);
  };
  await order("before");
  await losePower();
  shiftClock(nodeAt(0), offsetMs);
  for (const index of [0, 1]) cluster.startNode(index);

  const ordered = order("after");
  await expect
    .poll(() => healthOf(1), POLL)
    .toMatch(/This machine has \d\S+, n1 has \d\S+, and the newest time in the log is \d/);
  expect(runsOf(`payment-${way}-after`)).toEqual([]);
  cluster.startNode(2);
  await ordered;
  const payments = runsOf(`payment-${way}`);
  await expect.poll(() => healthOf(0), POLL).toMatch(new RegExp(`is 172\\d{3}\\.\\d s ${way}`));
  // Once these have run, the partitions have fired their earlier timers and removed expired keys.
  await callAll(`soon-${way}`, "3s");
  await expect.poll(() => new Set(runsOf(`soon-${way}`)).size, POLL).toBe(24);
  for (const when of ["before", "after"]) await callAll(`payment-${way}-${when}`);

  expect(new Set(payments).size).toBe(48);
  expect([runsOf("tomorrow"), runsOf(`payment-${way}`)]).toEqual([[], payments]);
  expect((await healthOf(1)) + (await healthOf(2))).not.toContain("CLOCKS_DIFFER");
});

test("an operator decides between two clocks with --unsafe-trust-clock", async () => {
  await callAll("tomorrow-trusted", "1d");
  await losePower();
  shiftClock(nodeAt(0), 2 * DAY_MS);
  for (const index of [0, 1]) cluster.startNode(index);
  await expect.poll(() => healthOf(1), POLL).toContain("--unsafe-trust-clock");

  const { process } = nodeAt(1);
  await process.end();
  expect(process.exitCode).toBe(0);
  process.spawn({}, ["--unsafe-trust-clock"]);
  await callAll("trusted");

  await expect.poll(() => healthOf(0), POLL).toMatch(/is 172\d{3}\.\d s ahead/);
  expect(runsOf("tomorrow")).toEqual([]);
});

test("a lone node answers an operator on its node port, and refuses on its admin port", async () => {
  await losePower();
  cluster.startNode(1);
  const { admin, node } = nodeAt(1).process;
  const stet = async (...words: string[]) =>
    (await runBuilt([...words, "--address", new URL(node).host])).stdout;

  await expect.poll(() => stet("cluster", "health"), POLL).toContain("majority of clocks");
  expect(await stet("metadata", "status")).toContain("LOG-TERM");
  expect((await fetch(`${admin}/health`)).headers.get("stet-error")).toBe("NODE_STARTING");
});
