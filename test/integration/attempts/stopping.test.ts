// Operators see what a drain waits for, and nodes that stop together repeat no step.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { runBuilt } from "#fixtures/run-built";
import { exchange } from "#fixtures/webhooks";
import { type ClusterNode, TestCluster } from "../../faults/failover/cluster.ts";
import { begin, deployJobs, finish, resultOf, startsOf } from "./jobs.ts";

let cluster: TestCluster;

/** The running steps of `Cart`. The test ends one by calling its function. */
const running = new Map<string, () => void>();
const cart = restate.object({
  name: "Cart",
  handlers: {
    count: async () => 7,
    pay: (context: restate.ObjectContext, name: string) =>
      context.run(name, () => new Promise<void>((resolve) => running.set(name, resolve))),
  },
});

beforeAll(async () => {
  cluster = await TestCluster.ofThree({ partitionCount: 1 });
  const admin = `http://${cluster.nodes[0]?.addresses.admin}`;
  const host = cluster.network.deploymentHost;
  cluster.onClose(await deployJobs(admin, host));
  const handler = restate.createEndpointHandler({ services: [cart], logger: () => undefined });
  const server = createServer(handler);
  await once(server.listen(0, host), "listening");
  cluster.onClose(() => void server.close());
  await cluster.register(`http://${host}:${(server.address() as AddressInfo).port}`);
});

afterAll(() => cluster?.[Symbol.asyncDispose]());

function findLeader(): Promise<ClusterNode> {
  return eventually(async () => {
    const leader = cluster.nodes[(await cluster.leaders()).get(0) ?? -1];
    if (leader === undefined) throw new Error("The partition has no leader");
    return leader;
  });
}

const after = ({ index }: ClusterNode) => cluster.nodes[(index + 1) % 3] as ClusterNode;
const ingressOf = ({ addresses }: ClusterNode) => `http://${addresses.ingress}`;
const stet = (at: ClusterNode, command: string) =>
  runBuilt([...command.split(" "), "--yes"], { env: { STET_ADDRESS: at.process.node } });
const whenRunning = (name: string) => eventually(() => expect(running.has(name)).toBe(true));

async function pay(via: ClusterNode, key: string, name: string): Promise<string> {
  return (await exchange("POST", `${ingressOf(via)}/Cart/${key}/pay/send`, name)).json.invocationId;
}

test("after a kill, a key's next call waits for the handler that the former leader runs", async () => {
  const former = await findLeader();
  const next = after(former);
  const killed = [await pay(former, "a", "ends"), await pay(former, "b", "never ends")];
  await Promise.all(["ends", "never ends"].map(whenRunning));
  for (const key of ["a", "b"]) await pay(former, key, `next ${key}`);
  await stet(next, `partitions leadership transfer 0 --node ${next.name}`);
  await eventually(async () => expect(await findLeader()).toBe(next));

  for (const id of killed)
    await exchange("PATCH", `http://${next.addresses.admin}/invocations/${id}/kill`);
  await pay(next, "c", "other key");
  await whenRunning("other key");
  await sleep(500);

  expect(["next a", "next b"].filter((name) => running.has(name))).toEqual([]);
  running.get("ends")?.();
  await whenRunning("next a");
  expect(running.has("next b")).toBe(false);
  await whenRunning("next b");
  for (const end of running.values()) end();
});

test("nodes that stop together keep their majority until all steps are recorded", async () => {
  const leader = await findLeader();
  const names = ["Jobs/awaited", "Jobs/beside", "Jobs/announced", "Plain/awaited"];
  const ids = await Promise.all(names.map((name) => begin(ingressOf(leader), name, name)));

  // The nodes without steps get their signals first, as they may under any supervisor.
  for (const node of [after(leader), after(after(leader)), leader]) {
    cluster.signal(node.index, "SIGTERM");
    await node.process.whenSaid("Shutting down");
  }
  await leader.process.whenSaid("Waiting for running steps");
  // By now, the other nodes would have ended without these steps.
  await sleep(3_000);
  for (const name of names) finish(name);

  for (const { index } of cluster.nodes) expect(await cluster.exited(index)).toBe(0);
  for (const { index } of cluster.nodes) cluster.startNode(index);
  await cluster.waitUntilSettled();
  expect(await Promise.all(ids.map((id) => resultOf(ingressOf(leader), id)))).toEqual(names);
  const steps = names.flatMap((name) => [name, `${name} next`]);
  expect(steps.map(startsOf)).toEqual(steps.map(() => 1));
  expect(after(leader).process.log).toContain("Waiting for the steps of other nodes");
  const admin = `http://${leader.addresses.admin}`;
  for (const id of ids) {
    const { json } = await exchange("GET", `${admin}/stet/invocations/${id}/journal`);
    expect(json.attempts).toEqual([]);
  }
});

test("a node that stops with its peers takes short calls while their steps run", async () => {
  const former = await findLeader();
  const next = after(former);
  await begin(ingressOf(former), "Jobs/awaited", "uses tools");
  await stet(next, `partitions leadership transfer 0 --node ${next.name}`);
  await eventually(async () => expect(await findLeader()).toBe(next));

  for (const node of [former, after(next), next]) cluster.signal(node.index, "SIGTERM");
  await after(next).process.whenSaid("Waiting for the steps of other nodes");
  const answer = await exchange("POST", `${ingressOf(former)}/Cart/tools/count`);
  finish("uses tools");

  for (const { index } of cluster.nodes) expect(await cluster.exited(index)).toBe(0);
  for (const { index } of cluster.nodes) cluster.startNode(index);
  await cluster.waitUntilSettled();
  expect([answer.json, startsOf("uses tools")]).toEqual([7, 1]);
});

test("a drain names the steps that it waits for, and health says that it waits", async () => {
  const former = await findLeader();
  const name = "charge\n\u001b[2J";
  const id = await pay(former, "7", name);
  await whenRunning(name);
  const others = Array.from({ length: 11 }, (_, index) => `drained ${index}`);
  await Promise.all(others.map((each) => begin(ingressOf(former), "Jobs/awaited", each)));
  const drain = (flags: string) => stet(after(former), `nodes drain ${former.name} ${flags}`);

  await drain("--no-wait");
  await eventually(async () => {
    const { json } = await exchange("GET", `${former.process.node}/health`);
    const message = expect.stringContaining("attempts: 12");
    expect(json.notices).toContainEqual(
      expect.objectContaining({ code: "WAITING_FOR_STEPS", message }),
    );
  });
  const [text, json] = [await drain("--timeout 1ms"), await drain("--timeout 1ms --json")];

  expect([text.exitCode, json.exitCode]).toEqual([1, 1]);
  expect(text.stderr).toContain("12 attempts left");
  expect(text.stderr).toContain(`  ${id} Cart/7/pay: step "charge\\n\\u001b[2J" runs for `);
  const [{ attempts, steps }] = JSON.parse(json.stdout).left;
  expect([attempts, steps.length]).toEqual([12, 10]);
  const ageMs = expect.any(Number);
  expect(steps[0]).toEqual({
    invocationId: id,
    target: "Cart/7/pay",
    scope: null,
    step: name,
    ageMs,
  });

  const drained = drain("--timeout 1m");
  running.get(name)?.();
  for (const each of others) finish(each);
  expect((await drained).exitCode).toBe(0);
  expect(others.map(startsOf)).toEqual(others.map(() => 1));
});
