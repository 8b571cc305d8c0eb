import { expect, test } from "vitest";
import { findNotices, findProblems } from "#core/cluster-status/cluster-problems";
import { stub } from "../../stub.ts";

const saying = (...conditions: object[]) => ({
  isAlive: true,
  report: { conditions, replicas: [] },
});
const DOWN = { isAlive: false };
const unfit = (message: string, node = 3) => ({ code: "NODE_CANNOT_LEAD", node, message });
const heard = (node: number) => ({ code: "PEER_ADDRESS_UNREACHABLE", node, message: "" });
const wrong = (message: string) => ({ code: "ADDRESS_UNREACHABLE", message });

test.each([
  [[" is down"], [saying(heard(2)), saying(wrong('N1 ("n1")')), DOWN]],
  [
    [" is down"],
    [saying({ ...heard(3), code: "OTHER" }), saying(), { ...saying(heard(3)), ...DOWN }],
  ],
  [
    [": running, but not reachable at the advertised address"],
    [saying(heard(2), heard(3)), saying(), DOWN],
  ],
  [[], [saying(wrong("another")), saying(wrong('from N3 ("n3")')), DOWN]],
  [[": full"], [saying(), saying(), saying({ code: "STORAGE_FULL", message: "full" })]],
  [[": own"], [saying(unfit("first")), saying(), saying(unfit("own"))]],
  [
    [": second", " does not report"],
    [{ ...saying(unfit("first")), ...DOWN }, saying(heard(1), unfit("second")), { isAlive: true }],
  ],
  [
    [": second", " does not report"],
    [saying(unfit("first", 1)), saying(unfit("second")), { isAlive: true }],
  ],
])("the reports about the third node come to %j (%#)", (texts, states) => {
  const nodes = states.map((state, at) => ({ nodeId: at + 1, nodeName: `n${at + 1}`, ...state }));

  const { weaknesses } = findProblems(stub({ nodes, partitions: [] }));

  expect(weaknesses.flatMap(({ message }) => message.split('Node N3 ("n3")').slice(1))).toEqual(
    texts,
  );
});

test("a small quorum is a notice with its remedy", () => {
  expect(findNotices(stub({ nodes: [], smallQuorum: "few" }))).toEqual([
    { message: "few", action: expect.stringContaining("--replication") },
  ]);
});
