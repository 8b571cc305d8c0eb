import { expect, test } from "vitest";
import { ClusterMembership } from "../../../../cluster/membership/cluster-membership.ts";

test("a new node drops a former member that it has met, but none newer than its list", () => {
  const dialled = new Set<number>();
  const peers = {
    onPeerChange: () => () => {},
    peers: () => [...dialled].map((nodeId) => ({ nodeId })),
    setPeer: (nodeId: number) => dialled.add(nodeId),
    removePeer: (nodeId: number) => dialled.delete(nodeId),
    isAlive: () => true,
  };
  const options = { identity: { nodeId: 4 }, description: {}, peers };
  const membership = new ClusterMembership(options as never);
  const recordsOf = (...ids: number[]) => ids.map((nodeId) => ({ nodeId, address: "a:5122" }));
  membership.meet(recordsOf(1, 2, 3));

  membership.update(recordsOf(1) as never, [2]);

  expect([...dialled]).toEqual([1, 3]);
});
