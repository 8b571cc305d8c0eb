import { expect, test } from "vitest";
import { replicationAfterGrowth } from "../../../../cluster/formation/first-growth.ts";
import type { NodeRecord, NodesDocument } from "../../../../cluster/membership/nodes-document.ts";

const copies = (nodeCopies: number) => ({ nodeCopies, zoneCopies: 1 });

/** The last of these nodes joins. */
function joining(records: readonly Partial<NodeRecord>[], format = 6) {
  const roles = ["worker", "log-server"];
  const nodes = records.map((record, at) => ({ nodeName: `n${at}`, roles, ...record }));
  const [before, after] = [nodes.slice(0, -1), nodes].map((each) => ({ nodes: each, format }));
  return { before, after } as unknown as Record<"before" | "after", NodesDocument>;
}

test.each<[string, number | undefined, Partial<NodeRecord>[]]>([
  ["a second machine", 2, [{}, {}]],
  ["a second machine beside a lost one", 2, [{}, { storageState: "gone" }, {}]],
  ["a third machine", undefined, [{}, {}, {}]],
  ["a node of the first machine", undefined, [{}, { machine: "n0" }]],
  ["a further node of the second machine", undefined, [{}, {}, { machine: "n1" }]],
  ["a node without a log", undefined, [{}, { roles: ["worker"] }]],
  ["a node with only a log", undefined, [{}, { roles: ["log-server"] }]],
])("%s raises single copies to %s", (_, expected, nodes) => {
  expect(replicationAfterGrowth(joining(nodes), copies(1), copies(2))?.nodeCopies).toBe(expected);
});

test.each([
  [1, undefined],
  [1, copies(1)],
  [2, copies(3)],
])("a replication of %i stays with the default %j", (present, configured) => {
  expect(replicationAfterGrowth(joining([{}, {}]), copies(present), configured)).toBeUndefined();
});

test.each([
  [5, undefined],
  [6, 2],
])("format %i stores %s as the number of regions", (format, regionCopies) => {
  const configured = { nodeCopies: 2, zoneCopies: 2, regionCopies: 2 };

  const taken = replicationAfterGrowth(joining([{}, {}], format), copies(1), configured);

  expect(taken).toEqual({ nodeCopies: 2, zoneCopies: 2, regionCopies });
});
