// Three processes are stopped and replaced as an orchestrator does it: by signals and readiness.
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ClusterNode, TestCluster } from "../../faults/failover/cluster.ts";

const POLL = { timeout: 120_000, interval: 100 };
const KEYS = Array.from({ length: 48 }, (_, at) => `k${at}`);
const JSON_TYPE = { "content-type": "application/json" };
const sleepers = new Set<string>();
const handlers = {
  async add(context: restate.ObjectContext) {
    const count = ((await context.get<number>("count")) ?? 0) + 1;
    context.set("count", count);
    return count;
  },
  /** It outlasts the 6 s that a stop gives to any request, and runs no step. */
  async nap(context: restate.ObjectContext) {
    sleepers.add(context.key);
    await context.sleep(10_000);
    return "awake";
  },
};
const services = [restate.object({ name: "Counter", handlers })];
const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.ofThree({ partitionCount: 8 });
  const host = cluster.network.deploymentHost;
  await once(deployment.listen(0, host), "listening");
  await cluster.register(`http://${host}:${(deployment.address() as AddressInfo).port}`);
});

afterAll(async () => {
  await cluster?.dispose();
  deployment.close();
});

const first = () => cluster.nodes[0] as ClusterNode;

async function post(path: string, idempotencyKey: string): Promise<string> {
  const headers = { ...JSON_TYPE, "idempotency-key": idempotencyKey };
  const url = `${first().process.ingress}/Counter/${path}`;
  return await (await fetch(url, { method: "POST", headers, body: "null" })).text();
}

async function startUntilReady({ index, process }: ClusterNode): Promise<void> {
  cluster.startNode(index);
  const probe = async () => await (await fetch(`${process.ingress}/restate/ready`)).text();
  await expect.poll(probe, POLL).toBe("");
}

/** Calls a handler with the JSON codec of gRPC, and resolves with the response's bytes. */
async function napOverGrpc(): Promise<string> {
  const session = connect(first().process.ingress);
  const stream = session.request({
    ":method": "POST",
    ":path": "/Counter/nap",
    "content-type": "application/grpc+json",
    "stet-key": "grpc",
  });
  stream.end(Buffer.from("\0\0\0\0\x04null"));
  const parts = await stream.toArray().finally(() => session.close());
  return Buffer.concat(parts).subarray(5).toString();
}

test("callers of long calls get their results from a node that stops", async () => {
  const { process } = first();
  const { invocationId } = JSON.parse(await post("sent/nap/send", "1")) as { invocationId: string };
  const attached = fetch(`${process.ingress}/restate/invocation/${invocationId}/attach`);
  const results = [attached.then((answer) => answer.text()), post("http/nap", "1"), napOverGrpc()];
  await expect.poll(() => sleepers.size, POLL).toBe(3);

  await process.end();
  const { exitCode } = process;
  await startUntilReady(first());

  expect([exitCode, ...(await Promise.all(results))]).toEqual([0, '"awake"', '"awake"', '"awake"']);
});

test("nothing is lost if each node loses its disk as soon as the last one is ready", async () => {
  const addToAll = (round: string) => Promise.all(KEYS.map((key) => post(`${key}/add`, round)));
  await expect.poll(() => addToAll("before"), POLL).toEqual(KEYS.map(() => "1"));

  for (const node of cluster.nodes) {
    await cluster.kill(node.index);
    rmSync(node.process.dataFolder, { recursive: true });
    await startUntilReady(node);
  }

  await expect.poll(() => addToAll("after"), POLL).toEqual(KEYS.map(() => "2"));
  const lines = cluster.nodes.flatMap(({ process }) => process.log.split("\n"));
  // A condition becomes an error by its age, so processes that stand still can cause one.
  const errors = lines.filter((line) => line.includes('"ERROR"') && !line.includes('"condition"'));
  expect(errors).toEqual([]);
}, 400_000);
