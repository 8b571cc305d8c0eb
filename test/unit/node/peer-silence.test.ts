// The nodes 1 and 2 share a machine, and node 3 has its own. Node 4 is the one that listens.
import { expect, test } from "vitest";
import { watchMachineSilence } from "../../../src/node/peer-silence.ts";
import { stub } from "../stub.ts";

const NODES = [
  { nodeId: 3, nodeName: "b" },
  { nodeId: 4, nodeName: "c" },
  { nodeId: 1, nodeName: "a" },
  { nodeId: 2, nodeName: "a.2", machine: "a" },
];

test.each([
  ["is heard", "2 silent", 0],
  ["is silent beside one that is heard", "1 silent", 1],
  ["is silent beside one that fell silent later", "1 silent, 2 silent", 5_000],
  ["is silent beside one that fell silent earlier", "2 silent, 1 silent", 5_000],
  ["is silent beside one that has ended", "1 silent, 2 closed", 10_000],
  ["has ended beside one that is heard", "1 closed", Infinity],
  ["is silent while another returns", "1 silent, 2 silent, 3 silent, 3 connected", 5_000],
  ["is silent while another restarts", "1 silent, 2 silent, 3 closed, 3 connected", 15_000],
  [
    "is silent while another flaps",
    `1 silent, 2 silent${", 3 silent, 3 connected".repeat(2)}`,
    15_000,
  ],
  ["is silent like all others", "1 silent, 2 silent, 3 silent", 1],
  ["has ended before another returns", "1 silent, 1 closed, 3 silent, 3 connected", Infinity],
  ["is heard again", "1 silent, 1 connected", 0],
])("a node that %s", (_, changes, expectedMs) => {
  let nowMs = 0;
  let notify = (_change: object) => {};
  const down = new Set();
  const transport = {
    isAlive: (nodeId: number) => !down.has(nodeId),
    onPeerChange: (listener: typeof notify) => (notify = listener),
  };
  const cluster = { transport, membership: { nodes: () => NODES, self: NODES[1] } };
  const silentMsOf = watchMachineSilence(stub(cluster), stub({ monotonicMs: () => nowMs }));

  for (const change of changes.split(", ")) {
    const [nodeId, cause] = change.split(" ");
    if (cause === "connected") down.delete(Number(nodeId));
    else down.add(Number(nodeId));
    notify({ nodeId: Number(nodeId), cause });
    nowMs += 5_000;
  }

  expect(silentMsOf(1)).toBe(expectedMs);
});
