import { expect, test, vi } from "vitest";
import { ClusterMembership } from "../../../../cluster/membership/cluster-membership.ts";

test.each([
  ["", "eu.a", [["eu.a"]]],
  ["", "", []],
  ["us.a", "eu.a", []],
])("a node with the location %j and the stored one %j reports %j", (location, stored, reported) => {
  const onLocationKept = vi.fn();
  const membership = new ClusterMembership({
    identity: { nodeId: 1 },
    description: { location },
    peers: { onPeerChange: () => () => {}, peers: () => [] },
    onLocationKept,
  } as never);
  const records = [{ nodeId: 1, address: "a:5122", location: stored }] as never;

  membership.update(records);
  membership.update(records);

  expect(onLocationKept.mock.calls).toEqual(reported);
});
