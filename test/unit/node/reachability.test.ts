import { expect, test } from "vitest";
import type { Cluster } from "#cluster";
import type { DeploymentId } from "#core/model/index";
import { DeploymentReachability } from "../../../src/node/deployments/reachability.ts";

const NODES = [1, 2, 3].map((nodeId) => ({ nodeId, nodeName: `n${nodeId}` }));
const ASKING = {
  membership: { self: NODES[0], nodes: () => NODES },
  fitness: { peers: () => [{ nodeId: 2, vitals: { doubted: ["dp_1"], reached: [] } }] },
} as unknown as Cluster;

// A node that has just joined has no registry yet, and one without the key cannot read the headers.
test("a node that cannot send a probe goes on, and answers once it can", async () => {
  const fail = (): Promise<boolean> => {
    throw new Error("The registry is not open");
  };
  const probes = [fail, async () => await fail(), async () => true];
  const reach = new DeploymentReachability({
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    dialsIn: () => false,
    connecting: () => [],
    awaited: () => [],
    onReached: () => undefined,
    onFailed: () => undefined,
    probe: () => probes.shift()?.(),
  });
  for (const reached of [[], [], ["dp_1"]]) {
    reach.tick(ASKING);
    await new Promise((resolve) => setImmediate(resolve));
    expect(reach.vitals).toEqual({ doubted: [], unreachable: [], reached });
  }
});

test("twenty deployments for which calls wait are probed every second", async () => {
  const ids = Array.from({ length: 20 }, (_, index) => `dp_${index}` as DeploymentId);
  let nowMs = 0;
  const seen: string[] = [];
  const reach = new DeploymentReachability({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    dialsIn: () => false,
    connecting: () => [],
    awaited: () => ids,
    onReached: (id, sinceMs) => id === "dp_19" && seen.push(`up at ${sinceMs}`),
    onFailed: (id, isAwaited) => id === "dp_19" && isAwaited && seen.push(`down at ${nowMs}`),
    probe: async () => nowMs === 2_000,
  });
  const alone = { membership: { self: NODES[0], nodes: () => [NODES[0]] } } as unknown as Cluster;

  for (nowMs = 1_000; nowMs <= 4_000; nowMs += 1_000) {
    reach.tick(alone);
    // A call that succeeds meanwhile outweighs the probe.
    if (nowMs === 3_000) reach.noteSuccess("dp_19" as DeploymentId);
    await new Promise((resolve) => setImmediate(resolve));
  }

  expect(seen).toEqual(["down at 1000", "up at 2000", "down at 4000"]);
  expect(reach.vitals.doubted).toHaveLength(16);
});

test("a deployment that the other machines reach is not probed every second", async () => {
  const vitals = { doubted: [], reached: ["dp_1"] };
  const fitness = { peers: () => [2, 3].map((nodeId) => ({ nodeId, vitals })) };
  let nowMs = 0;
  const probedAtMs: number[] = [];
  const reach = new DeploymentReachability({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    dialsIn: () => false,
    connecting: () => [],
    awaited: () => ["dp_1" as DeploymentId],
    onReached: () => undefined,
    onFailed: () => undefined,
    probe: async () => probedAtMs.push(nowMs) < 0,
  });

  for (nowMs = 1_000; nowMs <= 3_000; nowMs += 1_000) {
    reach.tick({ ...ASKING, fitness } as unknown as Cluster);
    await new Promise((resolve) => setImmediate(resolve));
  }

  expect(probedAtMs).toEqual([1_000, 3_000]);
});

test.for([
  { dialsIn: false, seconds: 5 },
  { dialsIn: true, seconds: 19 },
])("a node blames itself for what the others reach: %j", async ({ dialsIn, seconds }) => {
  const vitals = { doubted: [], reached: ["dp_1"] };
  const fitness = { peers: () => [2, 3].map((nodeId) => ({ nodeId, vitals })) };
  let nowMs = 0;
  const reach = new DeploymentReachability({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    dialsIn: () => dialsIn,
    connecting: () => [],
    awaited: () => ["dp_1" as DeploymentId],
    onReached: () => undefined,
    onFailed: () => undefined,
    probe: async () => false,
  });

  while (reach.vitals.unreachable.length === 0 && nowMs < 60_000) {
    nowMs += 1_000;
    reach.tick({ ...ASKING, fitness } as unknown as Cluster);
    await new Promise((resolve) => setImmediate(resolve));
  }

  expect(nowMs).toBe(seconds * 1_000);
  expect(reach.vitals.unreachable).toEqual(["dp_1"]);
});
