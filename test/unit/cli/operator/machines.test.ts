import { expect, test } from "vitest";

import type { ListedNodeReply, StatusNodeReply } from "#cluster";
import { node, replica, runCommand, status } from "./fake-cluster.ts";

/** Machines with as many nodes each, which joined in turns; the last node of the second is down. */
function nodesOf(machines: number, perMachine: number): ListedNodeReply[] {
  return Array.from({ length: machines * perMachine }, (_, i) => {
    const machine = `stet-${(i % machines) + 1}`;
    const place = Math.floor(i / machines) + 1;
    const isAlive = i !== machines * perMachine - 2;
    return node(i + 1, {
      nodeName: place === 1 ? machine : `${machine}.${place}`,
      machine,
      isAlive,
      ...(isAlive ? {} : { leaders: undefined, uptimeMs: undefined }),
    });
  });
}

function withReports(nodes: readonly ListedNodeReply[]): StatusNodeReply[] {
  const [{ report }] = status().nodes as [StatusNodeReply];
  return nodes.map((each) =>
    each.isAlive && report !== undefined
      ? { ...each, report: { ...report, replicas: [replica({ role: "leader" })] } }
      : each,
  );
}

test("nodes list shows machines, and below them their nodes side by side", async () => {
  const answers = { "nodes.list": () => ({ nodes: nodesOf(3, 16) }) };
  const { printed } = await runCommand("nodes list", { answers });
  const [machines = "", nodes = ""] = printed.split("\n\n");

  expect(machines).toMatch(
    /^MACHINE +NODES +STATUS +LEADERS +REPLICAS +UPTIME\nstet-1 +16 +Alive +16 +16/,
  );
  expect(machines).toMatch(/\nstet-2 +16 +15 Alive, 1 Down +15 +16/);
  const names = nodes
    .split("\n")
    .slice(1)
    .map((line) => line.split(/ +/)[2]);
  expect(names).toHaveLength(48);
  expect(names.slice(0, 3)).toEqual(["stet-1", "stet-1.2", "stet-1.3"]);
  expect(names[15]).toBe("stet-1.16");
});

test("cluster status shows machines, and of their nodes those that are not well", async () => {
  const metadata = { leaderNode: 1, term: 2, voters: [1, 2, 3], learners: Array(45).fill(4) };
  const reply = status({ nodes: withReports(nodesOf(3, 16)), metadata });
  const answers = { "cluster.status": () => reply };
  const { printed } = await runCommand("cluster status", { answers });
  const extra = await runCommand("cluster status --extra", { answers });

  expect(printed).toMatch(/\nstet-1 +16 +Alive +16 +0 +0 +1m 1s\n/);
  expect(printed.match(/^N\d+/gm)).toEqual(["N47"]);
  expect(printed).toContain("voters N1,N2,N3, 45 learners");
  expect(extra.printed.match(/^N\d+:/gm)).toHaveLength(48);
});

test("a machine with one node is shown as that node alone", async () => {
  const answers = { "nodes.list": () => ({ nodes: [node(1), node(2)] }) };
  const { printed } = await runCommand("nodes list", { answers });

  expect(printed).toMatch(/^NODE/);
  expect(printed.split("\n")).toHaveLength(3);
});

test.each([
  ["drain stet-1 --no-wait", 'Machine "stet-1" also has N3 ("stet-1.2")'],
  ["remove stet-1 --yes", 'Machine "stet-1" also has N3 ("stet-1.2")'],
  ["remove stet-1 stet-1.2 --yes", undefined],
])("nodes %s says which nodes of the machine it leaves", async (words, note) => {
  const answers = {
    "nodes.list": () => ({ nodes: nodesOf(2, 2) }),
    "nodes.remove": () => ({}),
    "nodes.setWorkerState": () => ({}),
  };

  const { exitCode, noted } = await runCommand(`nodes ${words}`, { answers });

  expect(exitCode).toBe(0);
  expect(noted.match(/^Machine[^.]*\.2"\)/)?.[0]).toBe(note);
});

test("the first request drains all nodes of a machine, and the others name one each", async () => {
  const answers = {
    "nodes.list": () => ({ nodes: nodesOf(2, 3) }),
    "nodes.setWorkerState": () => ({}),
  };

  const { calls } = await runCommand("nodes drain stet-1 stet-1.2 stet-1.3 --no-wait", { answers });

  const state = { workerState: "draining", force: false };
  expect(calls.slice(1).map(({ request }) => request)).toEqual([
    { nodeId: 1, otherNodeIds: [3, 5], ...state },
    { nodeId: 3, ...state },
    { nodeId: 5, ...state },
  ]);
});
