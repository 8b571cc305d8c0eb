// Method: one real node, with spies on the parts that it connects.
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { FitnessMonitor } from "../../../../cluster/fitness/fitness-monitor.ts";
import { LeadershipHandover } from "../../../../cluster/node/leadership-handover.ts";
import { NODE_REPORT_SERVICE, type NodeReport } from "../../../../cluster/placement/node-report.ts";
import { ImageExchange } from "../../../../cluster/repair/image-exchange.ts";
import { StoreRepair } from "../../../../cluster/repair/store-repair.ts";
import { NodeHarness, type TestNode } from "./node-harness.ts";

afterEach(() => void vi.restoreAllMocks());

function start() {
  const harness = new NodeHarness();
  onTestFinished(() => harness.close());
  const [node] = harness.add("n1") as [TestNode];
  return node.start({ autoProvision: true, partitionCount: 2 }).then(() => node);
}

test("a node declines to lead while its store is damaged, and once it stops", async () => {
  const node = await start();
  const isDamaged = vi.spyOn(StoreRepair.prototype, "isDamaged", "get");
  const said = async () => {
    const { storageState, vitals } = await node.ask<NodeReport>(NODE_REPORT_SERVICE);
    return [storageState, vitals?.declines];
  };

  expect(await said()).toEqual(["ready", false]);
  isDamaged.mockReturnValue(true);
  expect(await said()).toEqual(["damaged", true]);
  isDamaged.mockRestore();
  await node.running.drainLeadership(0);
  expect(await said()).toEqual(["ready", true]);
});

test("a node reports the replica that waits for an image as stopped", async () => {
  const node = await start();

  vi.spyOn(ImageExchange.prototype, "isWaiting").mockImplementation((group) => group === 1);

  expect(node.running.replicaStatus().filter(({ isStopped }) => isStopped)).toMatchObject([
    { partitionId: 0 },
  ]);
});

test("a node that stops ends its monitor, its handover and its repair", async () => {
  const node = await start();
  const parts: { close(): unknown }[] = [
    FitnessMonitor.prototype,
    LeadershipHandover.prototype,
    StoreRepair.prototype,
  ];
  const spies = parts.map((part) => vi.spyOn(part, "close"));

  await node.stop();

  expect(spies.map(({ mock }) => mock.calls.length)).toEqual([1, 1, 1]);
});
