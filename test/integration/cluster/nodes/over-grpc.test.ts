// The same nodes as in the other tests, over real connections: what the network within the process
// cannot show is that nothing relies on its speed and order.
import { afterEach, beforeEach, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { systemClock, systemRandom } from "#cluster";
import { provisionCluster } from "#fixtures/provision-client";
import { SCHEMA_DOCUMENT_BYTES_MAX } from "#runtime/schema/schema-document";
import { GrpcNodeTransport } from "#transport";
import { silentLogger } from "../log-store/log-harness.ts";
import { NodeHarness, retried, type TestNode, until } from "./node-harness.ts";

let harness: NodeHarness;

beforeEach(async () => {
  harness = await NodeHarness.overGrpc();
});

afterEach(async () => {
  await harness.close();
});

test("three nodes are provisioned by a tool, serve, and survive the loss of any", async () => {
  const nodes = harness.add("n1", "n2", "n3") as [TestNode, TestNode, TestNode];
  const starting = nodes.map((node) => node.start({ partitionCount: 6 }));
  await until(() => nodes.every(({ transport }) => transport !== undefined));
  const tool = new GrpcNodeTransport({
    identity: {
      clusterName: "",
      clusterFingerprint: 0n,
      nodeId: 0,
      generation: 0,
      advertisedAddress: "",
    },
    clock: systemClock,
    scheduler: systemScheduler,
    defer: (run) => {
      setImmediate(run);
    },
    random: systemRandom,
    logger: silentLogger,
    settings: { connectMs: 60_000 },
  });
  const payload = new TextEncoder().encode(JSON.stringify({ nodeCopies: 2 }));
  const target = { address: nodes[1].address, service: "cluster.provision" };
  const reply = await tool.callAddress(target, payload, { timeoutMs: 30_000 });
  expect(JSON.parse(new TextDecoder().decode(reply))).toMatchObject({ nodeId: 1 });
  await Promise.all(starting);
  await harness.settled(3);
  const status = { address: nodes[2].address, service: "cluster.status" };
  const seen = await tool.callAddress(status, new Uint8Array(), { timeoutMs: 30_000 });
  expect(JSON.parse(new TextDecoder().decode(seen))).toMatchObject({ clusterName: "test" });
  await tool.close();

  const records: string[] = [];
  const write = async (record: string) => {
    records.push(record);
    for (let p = 0; p < 6; p++) await harness.write(p, record);
  };
  await write("first");
  for (const node of nodes) {
    await node.stop();
    await write(`without ${node.name}`);
    await node.start();
    await harness.settled(3);
  }
  for (let p = 0; p < 6; p++) await harness.replicated(p, records);
  expect(nodes.flatMap(({ failures }) => failures)).toEqual([]);
});

test("nodes join, are refused, are wiped and are removed", async () => {
  const [first, , third] = await harness.startThree();
  for (let p = 0; p < 4; p++) await harness.write(p, "kept");
  const [fourth, impostor] = harness.add("n4", "impostor") as [TestNode, TestNode];
  await fourth.start();
  await until(() => fourth.running.partitions().length === 3);
  await harness.settled(3);
  await expect(impostor.start({ nodeName: "n2" })).rejects.toMatchObject({
    code: "NODE_NAME_TAKEN",
  });
  await expect(impostor.start({ clusterName: "other" })).rejects.toThrow();
  const lostId = third.nodeId;
  await third.stop();
  third.wipe();
  await third.start({ timing: { nameTakenMs: 10_000 } });
  expect(third.nodeId).toBe(5);
  await until(() => first.running.membership.nodes().every(({ nodeId }) => nodeId !== lostId));
  await harness.settled(3);
  const { nodeId } = fourth;
  await first.ask("nodes.setWorkerState", { nodeId, workerState: "draining" });
  await until(() => fourth.running.partitions().length === 0);
  await harness.settled(3);
  for (let p = 0; p < 4; p++) await harness.replicated(p, ["kept"]);
  await retried(() => first.ask("nodes.remove", { nodeId }), "NODE_IN_USE");
  await until(() => fourth.failures.length > 0);
  expect(fourth.failures[0]).toMatchObject({ code: "NODE_REMOVED" });
});

test("records of 10 MB reach all replicas, and no node counts as down for it", async () => {
  const partitions = [0, 1, 2, 3];
  harness.timing = { ...harness.timing, tickMs: 100 };
  const nodes = await harness.startThree({ partitionCount: partitions.length, log: {} });
  const changes: unknown[] = [];
  for (const { transport } of nodes) transport?.onPeerChange((change) => changes.push(change));
  const record = "x".repeat(10 * 1024 * 1024);

  const machines = nodes.flatMap((node) => partitions.map((id) => node.machines.get(id)));
  // What was accepted may be lost with the leadership, which is balanced meanwhile.
  const accepted = new Map<number, number>();
  // Some disks take a while for so much; the test's own limit ends this.
  while (!machines.every((machine) => (machine?.records.length ?? 0) > 0)) {
    for (const id of partitions) {
      const machine = harness.leaderOf(id)?.machines.get(id);
      if (machine === undefined || accepted.get(id) === machine.log.term) continue;
      if (machine.propose(record) === "accepted") accepted.set(id, machine.log.term);
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }

  expect(changes).toEqual([]);
});

test("the metadata takes a registry of services as large as that may become", async () => {
  harness.timing = { ...harness.timing, tickMs: 100 };
  const nodes = await harness.startThree({ log: {} });
  const contents = new Uint8Array(SCHEMA_DOCUMENT_BYTES_MAX).fill(7);

  for (const [version, { running }] of nodes.entries()) {
    const written = await running.metadata.put("large", contents, version);
    expect(written).toEqual({ isWritten: true, version: version + 1 });
  }

  const sizes = nodes.map(async ({ running }) => {
    return (await running.metadata.getLatest("large"))?.contents.length;
  });
  expect(await Promise.all(sizes)).toEqual(nodes.map(() => SCHEMA_DOCUMENT_BYTES_MAX));
});

test("Restate's operator provisions a waiting node once", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const defaultReplication = { nodeCopies: 2, zoneCopies: 1 };
  const starting = node.start({ partitionCount: 2, defaultReplication });
  await until(() => node.transport !== undefined);
  const ask = (request: object) => provisionCluster(node.address, request);
  const copies = (replicationProperty: string) => ({ replicationProperty });
  const settings = (numPartitions: number, text: string) => ({
    numPartitions,
    partitionReplication: copies(text),
    bifrostProvider: { provider: "replicated", replicationProperty: copies(text) },
  });

  for (const [request, replication] of [
    [{}, "{node: 2}"],
    [{ partitionReplication: copies("1") }, "{node: 2}"],
    [
      { partitionReplication: copies("3"), logReplication: copies("{zone: 2}") },
      "{zone: 2, node: 3}",
    ],
  ] as const) {
    const clusterConfiguration = settings(2, replication);
    expect(await ask({ ...request, dryRun: true })).toEqual({ dryRun: true, clusterConfiguration });
  }
  for (const request of [
    { numPartitions: 0 },
    { logReplication: copies("many") },
    { logProvider: "in-memory" },
    { disabledFeatures: [1] },
    Buffer.of(0x38, 1),
    Buffer.of(0x1a, 9),
    Buffer.alloc(70_000),
  ]) {
    expect(await ask(request)).toMatch(/^INVALID_ARGUMENT/);
  }
  expect(await ask({ numPartitions: 3, logReplication: copies("1") })).toEqual({
    clusterConfiguration: settings(3, "{node: 1}"),
  });
  await starting;
  await harness.write(2, "in the third partition");
  expect(await ask({})).toMatch(/^ALREADY_EXISTS/);
});
