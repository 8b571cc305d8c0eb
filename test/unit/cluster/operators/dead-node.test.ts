import { expect, test } from "vitest";
import { requireReplaceable } from "../../../../cluster/operators/dead-node.ts";
import { stub } from "../../stub.ts";

const OTHERS = [{ nodeId: 1 }];
const BOTH = [...OTHERS, { nodeId: 2 }];
const remove = (change: object) => () =>
  requireReplaceable(2, [
    stub({ partitionId: 7, members: BOTH, replicas: BOTH, hasQuorum: true, ...change }),
  ]);

test.each([
  [{ hasQuorum: false }, "partitions 7 have no majority without it"],
  [{ isPlacementFrozen: true }, "partitions 7 are frozen on it"],
])("a dead node stays if its partition has %j", (change, reason) => {
  expect(remove(change)).toThrow(reason);
});

test.each([
  {},
  { hasQuorum: false, members: OTHERS },
  { isPlacementFrozen: true, replicas: OTHERS },
])("a dead node may go beside a partition with %j", (change) => {
  expect(remove(change)).not.toThrow();
});
