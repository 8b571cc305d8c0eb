// How nodes find together, over real connections. What they report is noted as it is reported.
import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { ClusterConditionCode } from "#base/condition-table";
import type { ConditionFinding, Conditions } from "#base/conditions";
import type { ClusterOptions } from "#cluster";
import {
  decodeNodesDocument,
  NODES_DOCUMENT,
} from "../../../../cluster/membership/nodes-document.ts";
import { NodeHarness, type TestNode, until } from "./node-harness.ts";

let harness: NodeHarness;

beforeEach(async () => {
  harness = await NodeHarness.overGrpc();
});

afterEach(async () => {
  await harness.close();
});

class NotedConditions implements Conditions {
  readonly details = new Map<ClusterConditionCode, string | undefined>();
  report(code: ClusterConditionCode, { detail }: ConditionFinding = {}): void {
    this.details.set(code, detail);
  }
  clear(code: ClusterConditionCode): void {
    this.details.delete(code);
  }
  replace(code: ClusterConditionCode, [first]: readonly ConditionFinding[]): void {
    if (first === undefined) this.clear(code);
    else this.report(code, first);
  }
  list(): readonly [] {
    return [];
  }
}

/** Nothing is said about who creates the cluster. */
const unsaid: Partial<ClusterOptions> = { autoProvision: undefined };

function fingerprints(nodes: readonly TestNode[]): Set<bigint> {
  return new Set(nodes.map((node) => node.running.membership.clusterFingerprint));
}

describe("nodes that are told nothing but each other's addresses", () => {
  test("form one cluster, which the first by name has created", async () => {
    const nodes = harness.add("n3", "n1", "n2");

    await Promise.all(nodes.map((node) => node.start(unsaid)));

    expect(fingerprints(nodes).size).toBe(1);
    expect(nodes[1]?.nodeId).toBe(1);
  });

  test("wait for one that is missing, and say so, until an operator decides", async () => {
    const [first, second] = harness.add("n1", "n2", "absent") as [TestNode, TestNode, TestNode];
    const conditions = new NotedConditions();
    const starting = [first.start({ ...unsaid, conditions }), second.start(unsaid)];
    await until(() => conditions.details.get("START_WAITS")?.includes("ECONNREFUSED"));

    const reply = await second.ask("cluster.provision", { nodeCopies: 1 });
    await Promise.all(starting);

    expect(reply).toMatchObject({ nodeId: 1 });
    expect([second.nodeId, first.nodeId]).toEqual([1, 2]);
    expect(fingerprints([first, second]).size).toBe(1);
    expect(conditions.details.has("START_WAITS")).toBe(false);
  });
});

test("a node that is alone and may create no cluster says what to do", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const conditions = new NotedConditions();
  const starting = node.start({ autoProvision: false, conditions });
  await until(() => conditions.details.has("START_WAITS"));
  const detail = conditions.details.get("START_WAITS");

  await node.ask("cluster.provision", { nodeCopies: 1 });
  await starting;

  expect(detail).toContain('run "stet cluster provision" once');
});

test.each([
  ["comes just after the request", {}, 2],
  ["waits, unseen by the chart's Job", { isSingleMachine: true }, 2],
  ["waits for an operator", {}, 1],
])("one copy is requested, and a second machine %s", async (when, request, nodeCopies) => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const options = { defaultReplication: { nodeCopies: 2, zoneCopies: 1 } };
  const starting: Promise<unknown>[] = [];
  for (const node of when.startsWith("waits") ? [first, second] : [first]) {
    const conditions = new NotedConditions();
    starting.push(node.start({ ...options, conditions }));
    await until(() => conditions.details.has("START_WAITS"));
  }

  await first.ask("cluster.provision", { nodeCopies: 1, ...request });
  await Promise.all([starting[0], starting[1] ?? second.start(options)]);

  expect(await first.ask("config.get")).toMatchObject({ replication: { nodeCopies } });
});

test("a node that names only itself, under another name, creates a cluster of one", async () => {
  const [node] = harness.add("n1") as [TestNode];

  await node.start({ ...unsaid, seedAddresses: [node.address.replace("127.0.0.1", "localhost")] });

  const document = await node.running.metadata.get(NODES_DOCUMENT);
  expect(document && decodeNodesDocument(document.contents).settings).toMatchObject({
    expectedNodes: 1,
  });
});

test("clusters of one name that meet say so", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const conditions = new NotedConditions();
  await first.start({ autoProvision: true, seedAddresses: [] });

  await second.start({ autoProvision: true, seedAddresses: [] });
  await second.stop();
  await second.start({ conditions });

  await until(() => conditions.details.get("CLUSTERS_OF_ONE_NAME") === first.address);
});

describe("a node at an address that others cannot reach", () => {
  const lostAddress = "127.0.0.1:1";

  test("does not join, and is told why", async () => {
    const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
    await first.start({ autoProvision: true, seedAddresses: [] });

    const joining = second.start({
      advertisedAddress: lostAddress,
      timing: { initializationMs: 500 },
    });

    await expect(joining).rejects.toThrow(`The cluster cannot reach node "n2" at ${lostAddress}: `);
    expect(first.running.membership.nodes()).toHaveLength(1);
  });

  test("says so when it was a member before", async () => {
    const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
    const conditions = new NotedConditions();
    await first.start({ autoProvision: true, seedAddresses: [] });
    await second.start();
    await second.stop();

    await second.start({ advertisedAddress: lostAddress, conditions });

    await until(() =>
      conditions.details.get("ADDRESS_UNREACHABLE")?.includes(`${lostAddress} from N1 ("n1")`),
    );
  });
});

test.each<[string, number, Partial<ClusterOptions>, Partial<ClusterOptions>]>([
  ["three machines", 2, {}, {}],
  ["three that name 1", 1, { defaultReplication: { nodeCopies: 1, zoneCopies: 1 } }, {}],
  ["three nodes on two machines", 1, {}, { machine: "n2" }],
  ["two machines and one without the role worker", 1, {}, { roles: ["log-server"] }],
  ["two machines and one without the role log-server", 1, {}, { roles: ["worker"] }],
])("a new cluster of %s has a replication of %i", async (_, nodeCopies, ofAll, ofLast) => {
  const nodes = harness.add("n1", "n2", "n3");

  await Promise.all(
    nodes.map((node, at) => node.start({ ...unsaid, ...ofAll, ...(at === 2 && ofLast) })),
  );

  expect(await nodes[0]?.ask("config.get", {})).toMatchObject({ replication: { nodeCopies } });
});

test.each([
  [["b"], {}, 1],
  [["b", "c"], {}, 2],
  [["b", "c"], { nodeCopies: 1 }, 1],
])("beside the absent seeds %j, provisioning with %j gives %i", async (absent, request, copies) => {
  const [node] = harness.add("a", ...absent) as [TestNode];
  const conditions = new NotedConditions();
  const starting = node.start({ autoProvision: false, conditions });
  await until(() => conditions.details.has("START_WAITS"));

  const reply = await node.ask("cluster.provision", request);
  await starting;

  expect(reply).toMatchObject({ settings: { nodeCopies: copies } });
});
