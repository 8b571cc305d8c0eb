import { expect, test, vi } from "vitest";
import type { MonitoredNode } from "../../../../cluster/fitness/fitness-monitor.ts";
import { monitorNode } from "../../../../cluster/node/monitor-node.ts";
import { stub } from "../../stub.ts";

function start(isStopping = false, storageState = "ready") {
  const fitness = { start: vi.fn(), notePeerChange: vi.fn() };
  const transport = { onPeerChange: vi.fn(), call: vi.fn() };
  monitorNode(
    stub({ fitness, transport, multiRaft: { storageState } }),
    stub({}),
    () => isStopping,
  );
  return { fitness, transport, node: fitness.start.mock.lastCall?.[0] as MonitoredNode };
}

test("a node declines to lead while it stops or cannot write", () => {
  const all = [start(), start(true), start(false, "disk-full")];

  expect(all.map(({ node }) => node.declines())).toEqual([false, true, true]);
});

test("the monitor hears of changes of peers", () => {
  const { fitness, transport } = start();

  transport.onPeerChange.mock.lastCall?.[0]({ nodeId: 2 });

  expect(fitness.notePeerChange.mock.calls).toEqual([[{ nodeId: 2 }]]);
});

test("a link passes its probe if a call of 16 KiB succeeds", async () => {
  const { node, transport } = start();
  transport.call.mockResolvedValueOnce(undefined).mockRejectedValueOnce(new Error("late"));

  expect([await node.probeLink(2, 500), await node.probeLink(2, 500)]).toEqual([true, false]);
  expect(transport.call.mock.lastCall?.[1]).toHaveLength(16_384);
});
