// Method: whole nodes under virtual time, asked as a load balancer asks them.
import { describe, expect, test } from "vitest";
import { AccountCluster, codesOf } from "./nodes/account-cluster.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const READY = "/restate/ready";

async function statuses(trial: AccountCluster, path = READY, headers = {}) {
  const found = [];
  for (const server of trial.servers) found.push(await trial.statusOf(server, path, headers));
  return found;
}

describe("a node", () => {
  test("is not ready within 10 s of losing both peers, and ready again with them", async () => {
    const trial = await AccountCluster.start(3);
    const [first, ...others] = trial.servers;
    expect(await statuses(trial)).toEqual([200, 200, 200]);

    trial.cluster.cut([first], others);
    // The chart's probe needs up to four more seconds.
    await trial.world.runFor(6_000);

    expect(await statuses(trial)).toEqual([503, 200, 200]);
    const probe = { "stet-probe": "ready" };
    expect(await statuses(trial, "/restate/health", probe)).toEqual([503, 200, 200]);
    expect(await statuses(trial, "/restate/health")).toEqual([200, 200, 200]);
    first.environment.network.heal();
    await trial.world.runFor(3_000);
    expect(await statuses(trial)).toEqual([200, 200, 200]);
  });

  test.each([
    [1, [503, 200, 200]],
    [3, [200, 200, 200]],
  ])("with a hung disk is not ready only while others are: %i of 3", async (count, expected) => {
    const trial = await AccountCluster.start(3);
    for (const { log } of trial.servers.slice(0, count)) log.faults.latencyMs = [60_000, 60_001];
    const json = { name: "stuck", amount: 1 };
    void trial.servers[1].ask({ port: "ingress", method: "POST", path: "/Account/a/add", json });

    await trial.world.runFor(8_000);

    expect(await statuses(trial)).toEqual(expected);
  });

  test("with a full disk is not ready until it has space again", async () => {
    const trial = await AccountCluster.start(3);
    const [full, other] = trial.servers;
    full.log.faults.isFull = true;
    for (let i = 0; i < 100 && full.cluster?.storageState === "ready"; i++)
      await trial.callAll(other);

    await trial.world.runFor(2_000);
    expect(await statuses(trial)).toEqual([503, 200, 200]);
    full.log.faults.isFull = false;
    await trial.world.runFor(15_000);
    expect(await statuses(trial)).toEqual([200, 200, 200]);
  });

  test.each([
    [1, [503, 200, 200]],
    [2, [200, 200, 200]],
  ])("with a stopped replica is not ready while most have none: %i of 3", async (count, all) => {
    const trial = await AccountCluster.start(3);
    // The usual checks allow no failed replica.
    trial.world.afterEvent = () => {};
    for (const { host } of trial.servers.slice(0, count))
      host?.processor(0)?.log.fail(new Error("A planted fault"));

    await trial.world.runFor(3_000);

    expect(await statuses(trial)).toEqual(all);
  });

  test("stays ready while all disks and links are slow, and through short silences", async () => {
    const trial = await AccountCluster.start(3);
    const [first, ...others] = trial.servers;
    trial.cluster.delay([5, 300]);
    for (const { log } of trial.servers) log.faults.latencyMs = [400, 900];

    for (let i = 0; i < 8; i++) {
      if (i % 2 === 0) trial.cluster.cut([first], others);
      else first.environment.network.heal();
      await trial.world.runFor(2_500);
      expect(await statuses(trial)).toEqual([200, 200, 200]);
    }
  });

  test.each([1, 2])("is ready only when its machine of %i has caught up", async (threads) => {
    const trial = await AccountCluster.start(3, { threads, compactionBytes: 2 ** 20 });
    const machine = trial.servers.slice(-threads);
    const [probed, slow] = [machine[0], machine.at(-1)] as [SimServer, SimServer];
    for (const server of machine) server.crash();
    await trial.world.runFor(3_000);
    for (let i = 0; i < 3; i++) await trial.callAll(trial.servers[0]);
    const commitOf = (id: number) =>
      leaderOf(trial.servers, id)?.host?.processor(id)?.log.appliedIndex;
    const commits = [0, 1, 2].map(commitOf);

    slow.log.faults.latencyMs = [1_500, 2_000];
    for (const server of machine) server.start();
    const seen = new Set<number | undefined>();
    for (let i = 0; i < 1_000 && !seen.has(200); i++) {
      await trial.world.runFor(50);
      seen.add(await trial.statusOf(probed, READY));
    }

    expect([...seen].slice(-2)).toEqual([503, 200]);
    const logs = slow.cluster?.partitions() ?? [];
    expect(logs).not.toEqual([]);
    for (const { partitionId, appliedIndex } of logs) {
      expect(appliedIndex).toBeGreaterThanOrEqual(commits[partitionId] as number);
    }
  });

  test("keeps its machine ready while one of its nodes restarts, or stays away", async () => {
    const trial = await AccountCluster.start(3, { threads: 2, compactionBytes: 2 ** 20 });
    const [staying, away] = trial.servers.slice(-2) as [SimServer, SimServer];
    away.crash();
    await trial.world.runFor(3_000);
    await trial.callAll(staying);

    away.log.faults.latencyMs = [1_500, 2_000];
    away.start();
    await trial.world.runUntil(() => away.isOpen, 60_000, "an open port");
    expect(await trial.statusOf(away, READY)).toBe(200);

    for (const server of [staying, away]) server.crash();
    staying.start();
    await trial.world.runFor(10_000);
    expect(await trial.statusOf(staying, READY)).toBe(503);
    await trial.world.runFor(25_000);
    expect(await trial.statusOf(staying, READY)).toBe(200);
  });

  test("is ready when a majority of a cluster that was wholly down is back", async () => {
    const trial = await AccountCluster.start(3);
    const [first, second] = trial.servers;
    for (const server of trial.servers) server.crash();

    first.start();
    await trial.world.runFor(30_000);
    expect([first.isOpen, first.problems.join()]).toEqual([false, expect.stringMatching(/clocks/)]);
    second.start();
    await trial.world.runFor(7_000);

    expect(await statuses(trial)).toEqual([200, 200, undefined]);
  });
});

describe("an empty node that takes over a name", () => {
  function replace(machine: readonly SimServer[]): void {
    for (const server of machine) server.crash();
    for (const server of machine) server.wipe();
    for (const server of machine) server.start();
  }

  /** Returns how many voters of each group run, by the group's newest list of members. */
  function countLiveVoters({ servers }: AccountCluster): number[] {
    const all = servers.flatMap(({ cluster }) => cluster?.groups() ?? []);
    return [...Map.groupBy(all, ({ group }) => group).values()].map((replicas) => {
      const newest = replicas.reduce((best, each) => (each.applied > best.applied ? each : best));
      return replicas.filter(({ replicaId }) => newest.confState.voters.includes(replicaId)).length;
    });
  }

  test.each([
    [3, 1],
    [5, 1],
    [3, 2],
  ])("is ready only when the next of %i machines of %i may go", async (machines, threads) => {
    const trial = await AccountCluster.start(machines, { threads, partitionCount: 6 });

    for (let at = 0; at < 3 * threads; at += threads) {
      const probed = trial.servers[at] as SimServer;
      replace(trial.servers.slice(at, at + threads));
      for (let i = 0; (await trial.statusOf(probed, READY)) !== 200; i++) {
        expect(i).toBeLessThan(3_000);
        expect(trial.servers.flatMap(codesOf)).not.toContain("PARTITION_WITHOUT_LEADER");
        await trial.world.runFor(20);
      }
      expect(countLiveVoters(trial).map((count) => count >= 3)).toEqual(Array(7).fill(true));
    }

    await trial.callAll(trial.servers[0]);
  });

  test("waits for the replicas of a thread that its machine no longer has", async () => {
    const trial = await AccountCluster.start(3, { threads: 2, partitionCount: 6 });
    const [first, second] = trial.servers.slice(4) as [SimServer, SimServer];
    const { nodeId } = second;
    second.crash();
    replace([first]);
    await trial.world.runFor(45_000);
    expect(await trial.statusOf(first, READY)).toBe(503);

    await trial.operate("nodes.remove", { nodeId });
    await trial.world.runFor(15_000);

    expect(await trial.statusOf(first, READY)).toBe(200);
    expect(Math.min(...countLiveVoters(trial))).toBe(3);
  });

  test("stays unready if a partition has lost its majority, unlike one that returns", async () => {
    const trial = await AccountCluster.start(5);
    const [survivor, ...lost] = trial.servers.filter(({ host }) => host?.partitionIds.includes(0));
    replace(lost);
    await trial.world.runFor(20_000);

    survivor?.crash();
    survivor?.start();
    await trial.world.runFor(14_000);
    const early = await trial.statusOf(survivor as SimServer, READY);
    await trial.world.runFor(10_000);

    expect(early).toBe(503);
    expect(await statuses(trial)).toEqual(
      trial.servers.map((each) => (lost.includes(each) ? 503 : 200)),
    );
  });
});
