// One machine with one node, then two, then one again, under load. Needs the built server.
import { mkdirSync, readdirSync, readFileSync, renameSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { OperatorReplies } from "#cluster";
import { findFreePorts } from "#fixtures/free-ports";
import { nodePids, signalProcess } from "#fixtures/machine-nodes";
import { NodeProcess } from "#fixtures/node-process";
import { Pace } from "#fixtures/pace";
import { DeploymentProcess } from "../../faults/failover/deployment-process.ts";

const CLIENTS = 8;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 180_000;

const pace = new Pace();
let machine: NodeProcess;
let deployment: DeploymentProcess;

beforeAll(async () => {
  deployment = await DeploymentProcess.start("127.0.0.1");
  machine = await NodeProcess.start();
  const answer = await fetch(`${machine.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: deployment.uri }),
  });
  expect(answer.status).toBe(201);
}, TIMEOUT_MS);

afterAll(async () => {
  deployment.stop();
  await machine.dispose();
});

/** Counts at a key of its own until told to stop; each call is repeated until it is answered. */
async function count(client: number, load: { isOver: boolean }): Promise<number> {
  let calls = 0;
  while (!load.isOver) {
    const url = `${machine.ingress}/Cell/${client}/add`;
    const headers = { "idempotency-key": `${client}-${calls}` };
    const answer = await fetch(url, { method: "POST", headers }).catch(() => undefined);
    if (answer?.ok !== true) {
      await sleep(20);
      await pace.pause();
      continue;
    }
    calls++;
    expect(await answer.json()).toBe(calls);
    await pace.pause();
  }
  return calls;
}

async function restart(threads: number, until: string): Promise<void> {
  await pace.during(() => machine.end());
  machine.spawn({ WORKER__THREADS: `${threads}` });
  await machine.whenSaid(until);
}

async function ask<S extends keyof OperatorReplies>(service: S, request = {}) {
  const url = `${machine.admin}/stet/cluster/${service}`;
  const headers = { "content-type": "application/json" };
  const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(request) });
  return (await answer.json()) as OperatorReplies[S];
}

async function nodeCalled(name: string) {
  const { nodes } = await ask("nodes.list");
  return nodes.find(({ nodeName }) => nodeName === name);
}

async function leadersOf(name: string): Promise<number> {
  return (await nodeCalled(name))?.leaders ?? 0;
}

test("the number of nodes changes while calls go on", { timeout: TIMEOUT_MS }, async () => {
  const load = { isOver: false };
  const clients = Array.from({ length: CLIENTS }, (_, client) => count(client, load));
  const counting = Promise.all(clients);

  await restart(2, "All nodes of this machine are ready");
  await expect.poll(() => leadersOf("node-1.2"), { timeout: TIMEOUT_MS }).toBeGreaterThan(3);

  // The first node speaks for all.
  const metrics = async () => (await fetch(`${machine.node}/metrics`)).text();
  await expect.poll(metrics).toMatch(/^restate_.*node_name="node-1\.2"/m);

  const before = nodePids(machine);
  await pace.during(async () => {
    signalProcess(before[1] ?? 0, "SIGKILL");
    await machine.whenSaid("A node process exited; restarting it");
  });
  await expect.poll(() => nodePids(machine).length, { timeout: TIMEOUT_MS }).toBe(before.length);
  await machine.whenReady();

  await restart(1, "Removed the nodes that exceeded the core count");
  load.isOver = true;
  expect(Math.min(...(await counting))).toBeGreaterThan(0);
  const data = join(machine.folder, "data");
  expect(readdirSync(data).sort()).toEqual(["node-1", "node-1.nodes"]);
  expect(JSON.parse(readFileSync(join(data, "node-1.nodes"), "utf8"))).toEqual({
    present: 1,
    wanted: 1,
  });
});

test("no node outlives the process that started it", { timeout: TIMEOUT_MS }, async () => {
  await restart(2, "All nodes of this machine are ready");
  const nodes = nodePids(machine);
  expect(nodes.length).toBe(2);
  await machine.end("SIGKILL");
  await expect.poll(() => nodes.filter(isRunning), { timeout: TIMEOUT_MS }).toEqual([]);
  machine.spawn({ WORKER__THREADS: "2" });
  await machine.whenSaid("All nodes of this machine are ready");
});

test("a second server does not share the port by accident", { timeout: TIMEOUT_MS }, async () => {
  const other = await findFreePorts(4);
  const ports = [Number(new URL(machine.ingress).port), ...other.slice(0, 2)];
  const settings = { WORKER__THREADS: "2" };
  const second = NodeProcess.start({ ports, settings });
  await expect(second).rejects.toThrow(/another process listens there.*ingress\.bind-port/);
});

test("the streams port does not share the ingress's", { timeout: TIMEOUT_MS }, async () => {
  const ports = await findFreePorts(3);
  const settings = { WORKER__THREADS: "2", STREAMS__BIND_ADDRESS: `127.0.0.1:${ports[0]}` };
  const started = NodeProcess.start({ ports, settings });
  await expect(started).rejects.toThrow(/for the streams port.*streams\.bind-address/);
});

test("a removal that was interrupted is finished", { timeout: TIMEOUT_MS }, async () => {
  const { nodeId } = (await nodeCalled("node-1.2")) ?? {};
  await ask("nodes.setWorkerState", { nodeId, workerState: "draining" });
  const replicas = async () => (await nodeCalled("node-1.2"))?.replicas;
  await expect.poll(replicas, { timeout: TIMEOUT_MS }).toBe(0);
  await machine.end("SIGKILL");
  const data = join(machine.folder, "data");
  renameSync(join(data, "node-1.2"), join(data, "node-1.2.removed"));

  machine.spawn({ WORKER__THREADS: "1" });
  // To start the second node again would make a new member.
  expect(await machine.whenSaid("Starting a node per core")).toContain('"nodes":1');
  await machine.whenSaid("Removed the nodes that exceeded the core count");
  expect(await nodeCalled("node-1.2")).toBeUndefined();
  expect(readdirSync(data).sort()).toEqual(["node-1", "node-1.nodes"]);
});

test("a folder of another server is left alone", { timeout: TIMEOUT_MS }, async () => {
  await machine.end();
  const folder = join(machine.folder, "data", "node-1.2");
  mkdirSync(folder);
  machine.spawn({ WORKER__THREADS: "2" });
  await machine.whenSaid("no start of this server has made it");

  rmdirSync(folder);
  await restart(1, "Node is ready");
});

/** Ended processes have no command line, even if their parent has not asked for them yet. */
function isRunning(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8") !== "";
  } catch {
    return false;
  }
}
