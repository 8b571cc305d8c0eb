import { expect, test } from "vitest";
import { findNeededVotes } from "../../../../cluster/operators/needed-votes.ts";
import { stub } from "../../stub.ts";

const KINDS: Record<string, object> = {
  a: {},
  d: { workerState: "draining" },
  x: { isAlive: false },
  w: { roles: ["worker"] },
  // These two are on the machine of the first node.
  s: { machine: "n1" },
  g: { nodeName: "n1", storageState: "gone" },
};

test.each<[string, string, number[] | undefined, number[]]>([
  ["one of three is drained", "daa", [1, 2, 3], []],
  ["one of three is drained, and another is down", "dax", [1, 2, 3], [1]],
  ["one of five is drained, and another is down", "daaax", [1, 2, 3, 4, 5], []],
  ["a learner is down", "daax", [1, 2, 3], []],
  ["two of three are", "dda", [1, 2, 3], [1, 2]],
  ["half of the voters are, during a change", "dda", [2, 3], [2]],
  ["the voters are uncertain", "daa", undefined, [1]],
  ["the vote has moved", "dda", [3], []],
  ["no other node may vote", "dw", [1], [1]],
  ["a node of the same machine stays", "dsa", [1], []],
  ["the machine's earlier node is gone", "dga", [1], [1]],
])("a drain waits for the right votes if %s", (_, kinds, voters, needed) => {
  const nodes = [...kinds].map((kind, at) => ({
    ...{ nodeId: at + 1, nodeName: `n${at + 1}`, roles: ["metadata-server"] },
    ...{ workerState: "active", storageState: "read-write", isAlive: true, ...KINDS[kind] },
  }));

  expect(findNeededVotes(stub(nodes), voters)).toEqual(needed);
});
