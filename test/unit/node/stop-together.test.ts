// Method: node 1 of three stops, under virtual time.
import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { StopCoordinator } from "../../../src/node/stop-together.ts";
import { surroundings } from "../cluster/fakes.ts";
import { stub } from "../stub.ts";

const RUNNING = ["running", "running"];

test.each([
  ["until the last one has its result", RUNNING, [0], undefined, 20, 20],
  ["not at all if there are none", RUNNING, [0], undefined, 0, 0],
  ["no longer than for steps", RUNNING, [0], undefined, 99, 55],
  ["briefly if a majority stops", ["running", "finished"], [0], undefined, 99, 5],
  ["briefly if it still leads", RUNNING, [0], {}, 99, 5],
  ["also if it has no replicas", RUNNING, [], undefined, 20, 20],
  ["briefly if all others stop", ["finished", "finished"], [], undefined, 99, 5],
])("a node waits for callers %s", async (_, phases, partitionIds, leader, callSeconds, seconds) => {
  const { world, options } = surroundings();
  const { clock, logger } = options;
  const nodes = [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }];
  const call = async ({ nodeId }: { nodeId: number }) => encodeJson({ phase: phases[nodeId - 2] });
  const cluster = {
    calls: { register() {}, call },
    transport: { isAlive: () => true, onPeerChange() {} },
    membership: { self: nodes[0], nodes: () => nodes },
    table: { find: () => ({ replicas: nodes }) },
  };
  const host = { partitionIds, processor: () => ({ leader }) };
  const stop = new StopCoordinator(stub({ cluster, host, logger, world: options }));
  const startMs = clock.monotonicMs();
  const passedMs = () => clock.monotonicMs() - startMs;

  const waited = stop.awaitCallers(() => passedMs() < callSeconds * 1_000, startMs + 55_000);

  expect(await world.settle(waited.then(passedMs), 100_000)).toBe(seconds * 1_000);
});

test.each([
  ["is down", { isAlive: false, storageState: "read-write" }, 55],
  ["is gone for good", { isAlive: false, storageState: "gone" }, 0],
  ["is alive", { isAlive: true, storageState: "read-write" }, 0],
])("a node holds an unstored result while a peer %s", async (_, peer, seconds) => {
  const { world, options } = surroundings();
  const { clock, logger } = options;
  const cluster = {
    calls: { register() {} },
    transport: { isAlive: () => true, onPeerChange() {} },
    membership: { nodes: () => [peer] },
  };
  const host = { partitionIds: [0], processor: () => ({ hasUnappliedReports: true }) };
  const stop = new StopCoordinator(stub({ cluster, host, logger, world: options }));
  const startMs = clock.monotonicMs();

  const waited = stop.awaitMissingPeers(startMs + 55_000).then(() => clock.monotonicMs() - startMs);

  expect(await world.settle(waited, 100_000)).toBe(seconds * 1_000);
});

test.each([
  ["stays for a peer's step while replicas move", [{ nodeId: 1 }], 55],
  ["does not if a majority keeps running", [], 0],
])("a node %s", async (_, leaving, seconds) => {
  const { world, options } = surroundings();
  const { clock, logger } = options;
  const nodes = [1, 2, 3, 4].map((nodeId) => ({ nodeId }));
  const phaseOf = (nodeId: number) => (nodeId === 2 ? "finishing" : "running");
  const call = async ({ nodeId }: { nodeId: number }) => encodeJson({ phase: phaseOf(nodeId) });
  const cluster = {
    calls: { register() {}, call },
    transport: { isAlive: () => true, onPeerChange() {} },
    membership: { self: nodes[0], nodes: () => nodes },
    table: { find: () => ({ replicas: nodes.slice(1), leaving }) },
  };
  const host = { partitionIds: [0], processor: () => ({}) };
  const stop = new StopCoordinator(stub({ cluster, host, logger, world: options }));
  const startMs = clock.monotonicMs();

  const waited = stop.awaitPeers(startMs + 55_000).then(() => clock.monotonicMs() - startMs);

  expect(await world.settle(waited, 100_000)).toBe(seconds * 1_000);
});
