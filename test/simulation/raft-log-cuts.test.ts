// Method: as in raft-scenarios.test.ts, with members that lag or are down while logs are cut.
import { afterEach, describe, expect, test } from "vitest";

import type { Replica } from "../../cluster/multiraft/replica.ts";
import {
  cluster,
  compactAll,
  ends,
  expectSame,
  fill,
  GROUP,
  startCluster,
  VOTERS,
  world,
} from "./raft-group.ts";

afterEach(() => {
  expect(cluster.failures).toEqual([]);
});

describe("the log", () => {
  test("stays bounded while a member is dead", async () => {
    await startCluster();
    await fill(0, 20);
    cluster.crash(3);
    await world.runFor(5_000);
    let segmentsMax = 0;
    for (let from = 20; from < 1_020; from += 100) {
      await fill(from, 100, [1, 2]);
      await compactAll();
      const { store } = (await leaderNode()).multiRaft;
      segmentsMax = Math.max(segmentsMax, store.segmentCount);
    }
    const { firstIndex, lastIndex } = (await cluster.elected(GROUP)).status();
    expect(lastIndex - firstIndex).toBeLessThan(120);
    expect(segmentsMax).toBeLessThan(8);
  });

  test.each([
    { reason: "size", downMs: 50_000, count: 80, isKept: true },
    { reason: "size", downMs: 70_000, count: 80, isKept: false },
    { reason: "size", downMs: 1_000, count: 400, isKept: false },
    { reason: "request", downMs: 1_000, count: 80, isKept: false },
  ] as const)("is kept for a node that is down, within bounds: %o", async (each) => {
    const limits = { keptForFollowersBytesMax: 40 * 1024, keptForDownNodesMs: 60_000 };
    await startCluster({ limits });
    await fill(0, 40);
    const old = await cluster.elected(GROUP);
    const { led } = ends(old);
    const { lastIndex } = old.status();
    const rest = VOTERS.filter((id) => id !== led);
    cluster.crash(led);
    await fill(40, each.count, rest);

    for (const nodeId of rest) await cluster.compact(GROUP, nodeId, each.reason);
    await world.runFor(each.downMs);

    const leader = await cluster.elected(GROUP);
    expect(leader.status().firstIndex <= lastIndex + 1).toBe(each.isKept);
    await cluster.start(led);
    await fill(40 + each.count, 20);
    await world.runFor(1_000);
    expectSame();
    expect(leader.status().firstIndex).toBeGreaterThan(lastIndex + 1);
  });

  test.each([
    ["they pin too much", { pinnedForDownNodesBytesMax: 20 * 1024 }],
    ["it needs a snapshot anyway", { keptForFollowersBytesMax: 60 * 1024 }],
    ["disk space is short", {}, 20 * 1024],
    ["another node leads", undefined],
  ])(
    "loses the entries for a node that is down when %s",
    async (_, limits, spareBytes?: number) => {
      await startCluster({ limits: limits ?? {} });
      await fill(0, 40);
      const leader = await cluster.elected(GROUP);
      const { led, other } = ends(leader);
      const third = VOTERS.find((id) => id !== led && id !== other) ?? 0;
      cluster.crash(other);
      await world.runFor(5_000);
      await fill(40, 600, [led, third]);
      cluster.disksOf(led).log.faults.spareBytes = spareBytes;

      await cluster.compact(GROUP, led, "size");
      if (limits === undefined) leader.transferLeadership(third);
      await world.runFor(2_000);

      const { firstIndex, lastIndex } = leader.status();
      expect(lastIndex - firstIndex).toBeLessThan(120);
    },
  );

  test("is kept for a live member that is behind, up to a bound", async () => {
    const limits = { keptForFollowersBytesMax: 40 * 1024 };
    await startCluster({ limits });
    await fill(0, 40);
    const leader = await cluster.elected(GROUP);
    const { led, other } = ends(leader);
    // Alive for the failure detector, but nothing that is sent to it arrives.
    const follower = cluster.node(other).multiRaft.replica(GROUP) as Replica;
    follower.step = () => undefined;
    const rest = VOTERS.filter((id) => id !== other);
    await fill(40, 80, rest);
    await cluster.compact(GROUP, led);
    await world.runFor(50);
    const { match } = progressOf(leader, other);
    expect(leader.status().firstIndex).toBeLessThanOrEqual(match + 1);
    expect(leader.appendedBytesSinceCompaction()).toBeLessThan(4_000);
    await fill(120, 400, rest);
    await cluster.compact(GROUP, led);
    await world.runFor(50);
    expect(leader.status().firstIndex).toBeGreaterThan(match + 1);
  });
});

function progressOf(leader: Replica, id: number): { readonly match: number } {
  const found = leader.status().progress.find((peer) => peer.id === id);
  if (found === undefined) throw new Error(`${id} is no member`);
  return found;
}

async function leaderNode() {
  return cluster.node(cluster.nodeOf(await cluster.elected(GROUP)));
}
