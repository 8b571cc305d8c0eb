// Method: a node is elected, and cannot list the running invocations that it has to recover.
import { expect, onTestFinished, test, vi } from "vitest";
import { StoreFailure } from "#base/store-failure";
import { FakeCluster, until } from "#fixtures/partition-cluster";
import { PartitionTables } from "#runtime/partition-store/scans";

const DAMAGE = new StoreFailure("bad block");

test.each([
  [DAMAGE, [1, 2], { replica: [[DAMAGE]], node: [] }],
  [DAMAGE, [1], { replica: [], node: ["StoreFailure: bad block"] }],
  [new RangeError("a defect"), [1, 2], { replica: [], node: ["RangeError: a defect"] }],
  ["a text", [1, 2], { replica: [], node: ["Error: a text"] }],
])("a leader's %s stops its replica or its node, of %j", async (error, replicas, stopped) => {
  const cluster = await FakeCluster.start({ partitionCount: 1, replicas });
  onTestFinished(() => cluster.close());
  const group = cluster.group(0);
  const fail = vi.fn();
  group.onFail = fail;
  await group.elect(undefined);
  vi.spyOn(PartitionTables.prototype, "runningAfter").mockRejectedValueOnce(error);

  await group.elect(1);
  await until(() => cluster.errors.length > 0);

  const [logged, ...node] = cluster.errors;
  expect(logged).toBe("Partition leader failed");
  expect({ replica: fail.mock.calls, node }).toEqual(stopped);
});
