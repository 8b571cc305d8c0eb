// Several nodes that run on one machine, and say so.
import { afterEach, beforeEach, expect, test } from "vitest";

import {
  decode,
  encode,
  field,
  message,
  repeated,
  string,
  stringEnum,
  uint,
} from "#base/wire-codec";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  type NodeRecord,
} from "../../../../cluster/membership/nodes-document.ts";
import { NodeHarness, retried, type TestNode, until } from "./node-harness.ts";

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

afterEach(async () => {
  await harness.close();
});

/** Starts nodes on one machine, the first of which creates the cluster. */
async function startMachine(names: readonly string[], nodeCopies = 1): Promise<TestNode[]> {
  const nodes = harness.add(...names);
  const options = { machine: names[0], defaultReplication: { nodeCopies, zoneCopies: 1 } };
  const start = (node: TestNode, i: number) => node.start({ ...options, autoProvision: i === 0 });
  await Promise.all(nodes.map(start));
  return nodes;
}

function machinesKnownTo(node: TestNode): (string | undefined)[] {
  return node.running.membership.nodes().map(({ machine }) => machine);
}

/** A node as the first release knows it; that writes documents without what it does not know. */
const earlierRecord = message<Omit<NodeRecord, "machine">>({
  nodeId: field(1, uint),
  nodeName: field(2, string),
  directoryId: field(3, string),
  address: field(4, string),
  roles: repeated(5, string),
  location: field(6, string),
  workerState: field(7, stringEnum("active", "draining", "disabled")),
  storageState: field(8, stringEnum("read-write", "read-only", "gone")),
});

/** The document after a node of the first release has changed it. */
function changedByEarlierBuild(contents: Uint8Array): Uint8Array {
  const document = decodeNodesDocument(contents);
  const nodes = document.nodes.map((node) => decode(earlierRecord, encode(earlierRecord, node)));
  return encodeNodesDocument({ ...document, nodes });
}

test("a node says on which machine it is, again after an earlier build has forgotten it, and not once it is alone", async () => {
  const [first, second] = (await startMachine(["n1", "n1.2"])) as [TestNode, TestNode];
  await until(() => machinesKnownTo(first).join() === "n1,n1");
  const { metadata } = first.running;
  const document = await metadata.getLatest("nodes");
  const forgetful = changedByEarlierBuild(document?.contents as Uint8Array);
  await metadata.put("nodes", forgetful, document?.version as number);
  expect(machinesKnownTo(first)).toEqual(["n1", undefined]);
  await until(() => machinesKnownTo(first).join() === "n1,n1");

  await second.stop();
  await second.start();
  await until(() => machinesKnownTo(first).join() === "n1,");
});

test("leaders of a machine that stops go to another one, and nowhere once all stop", async () => {
  const machine = await startMachine(["n1", "n1.2"]);
  const [first] = machine as [TestNode];
  const [third] = harness.add("n3") as [TestNode];
  await third.start();
  // Copies that an operator has put on one machine.
  const nodes = [...machine, third].map(({ nodeId }) => nodeId);
  for (let partitionId = 0; partitionId < 4; partitionId++) {
    // Not while the partition moves away from one of them.
    await retried(() => first.ask("partitions.placement", { partitionId, nodes }), "CONFLICT");
    await third.ask("partitions.pin", { partitionId, nodeId: nodes[0] });
  }
  await harness.settled(3);
  await until(() => [0, 1, 2, 3].every((p) => harness.leaderOf(p) === first));
  const terms = () => [...third.machines.values()].map(({ log }) => log.term);
  const before = terms();

  await first.running.drainLeadership(5_000);
  await until(() => [0, 1, 2, 3].every((p) => harness.leaderOf(p) === third));
  expect(terms()).toEqual(before.map((term) => term + 1));

  await machine[1]?.running.drainLeadership(5_000);
  await third.running.drainLeadership(5_000);
  expect(terms()).toEqual(before.map((term) => term + 1));
});

test("a machine alone has one voter, single copies, and can do with fewer nodes", async () => {
  const nodes = await startMachine(["n1", "n1.2", "n1.3"], 2);
  const [first, , third] = nodes as [TestNode, TestNode, TestNode];
  const { nodeId } = third;
  const replicas = () => {
    const hosts = first.running.table.partitions.map((each) => each.replicas.map((r) => r.nodeId));
    return nodes.map((node) => hosts.filter((ids) => ids.includes(node.nodeId)).length).sort();
  };
  await until(() => replicas().join() === "1,1,2");
  expect(harness.metadataVoters()).toBe(1);
  expect(await first.ask("config.get")).toMatchObject({
    weakness: "2 replicas tolerate 1 lost machines with 3 machines; with 1 they tolerate 0",
  });
  for (let p = 0; p < 4; p++) await harness.write(p, "kept");

  await first.ask("nodes.setWorkerState", { nodeId, workerState: "draining" });
  await retried(() => first.ask("nodes.remove", { nodeId }), "NODE_IN_USE");
  await until(() => third.failures.length > 0);
  expect(third.failures).toMatchObject([{ code: "NODE_REMOVED" }]);
  for (let p = 0; p < 4; p++) await harness.replicated(p, ["kept"]);
});
