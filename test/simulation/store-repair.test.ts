// Method: whole nodes under virtual time, whose stores refuse to read some rows as RocksDB does
// after a flipped bit. No operator acts, and the accounts must count every call once.
import { describe, expect, test } from "vitest";
import { findProblems } from "#core/cluster-status/index";
import { wholePartitionRange } from "#runtime/partition-store/index";
import { TABLES, tablePrefix } from "#runtime/partition-store/keys";
import { AccountCluster, codesOf } from "./nodes/account-cluster.ts";
import { leaderOf, verifyReplicas } from "./nodes/node-checks.ts";
import type { SimStorage } from "./nodes/sim-engine.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { type DamageSite, damageStore, scan } from "./nodes/store-damage.ts";

const REPAIR_MS = 30_000;

/** Damages a store, and lets the node find out by a read or at its next start. */
function strike(server: SimServer, site: DamageSite): void {
  damageStore(server, site);
  if (typeof site === "number") scan(server, site);
  else {
    server.crash();
    server.start();
  }
}

async function untilRepaired({ world }: AccountCluster, ...servers: SimServer[]): Promise<void> {
  const isRepaired = (server: SimServer) =>
    server.host !== undefined && codesOf(server).join() === "STORE_REPAIRED";
  await world.runFor(500);
  await world.runUntil(() => servers.every(isRepaired), REPAIR_MS, "repaired stores");
}

/** Damages rows of partition 0 that no call reads, and lets the node find out. */
function strikeUnusedRows({ storage, run }: SimServer): void {
  const [start, end] = [tablePrefix(0, TABLES.promise), tablePrefix(0, TABLES.promise + 1)];
  storage.damage.push({ start, end });
  run?.engine?.scan({ start, end }, { limit: 1 }).catch(() => undefined);
}

/** Stops a node's replica of a partition, as a failed read during an apply does. */
async function strikeReplica({ world, servers }: AccountCluster, server: SimServer, id: number) {
  server.storage.damage.push(wholePartitionRange(id));
  const hasStopped = () => server.cluster?.groups().some(({ failure }) => failure) !== false;
  for (let i = 0; i < 100 && !hasStopped(); i++) {
    // The account is new, so no replica has its rows in memory.
    const [path, json] = [`/Account/new-${id}-${i}/add`, { name: "first", amount: 1 }];
    void servers[2].ask({ port: "ingress", method: "POST", path, json });
    await world.runFor(20);
  }
  expect(hasStopped()).toBe(true);
}

async function restart({ world }: AccountCluster, server: SimServer, options = {}): Promise<void> {
  server.crash();
  server.start(options);
  await world.runUntil(() => server.host !== undefined, REPAIR_MS, "a start");
}

/** Declares the other nodes lost, and lets the survivor go on alone. */
async function recoverAlone(trial: AccountCluster, survivor: SimServer, lostNodes: number[]) {
  await restart(trial, survivor, { lostNodes });
  for (const partitionId of [0, 1, 2])
    await trial.operate("partitions.unsafeRecover", { partitionId, acceptDataLoss: true });
}

const identityOf = ({ nodeId, cluster }: SimServer) => ({
  nodeId,
  replicas: cluster?.groups().map(({ replicaId }) => replicaId),
});

describe("a node with a damaged store", () => {
  test.each([0, "metadata", "unopenable"] as const)("repairs itself: %s", async (site) => {
    const trial = await AccountCluster.start(3);
    const victim = leaderOf(trial.servers, 0) as SimServer;
    const before = identityOf(victim);

    strike(victim, site);
    await trial.world.runFor(100);
    await trial.callAll(trial.servers.find((other) => other !== victim) as SimServer);
    await untilRepaired(trial, victim);

    expect(identityOf(victim)).toEqual(before);
    expect([...victim.otherStores.keys()]).toEqual([expect.stringContaining("db.damaged-")]);
    await trial.callAll(victim);
    await trial.cluster.converge();
  });

  test("keeps the entries that only the damaged nodes have", async () => {
    // The logs are not compacted, so the third node's old image and these entries are everything.
    const trial = await AccountCluster.start(3, { compactionBytes: 2 ** 20 });
    const [first, second, third] = trial.servers;
    third.crash();
    await trial.world.runFor(3_000);
    await trial.callAll(first);
    await trial.callAll(second);

    for (const server of [first, second]) strike(server, "unopenable");
    await trial.world.runFor(5_000);
    third.start();
    await untilRepaired(trial, first, second);

    await trial.callAll(third);
    await trial.cluster.converge();
  });

  test("is repaired although all nodes are damaged, each in another partition", async () => {
    const trial = await AccountCluster.start(3);

    for (const [partitionId, server] of trial.servers.entries()) strike(server, partitionId);
    for (let ms = 0; ms < 10_000; ms += 10) {
      await trial.world.runFor(10);
      expect(trial.servers.filter(({ host }) => host === undefined).length).toBeLessThan(2);
    }
    await untilRepaired(trial, ...trial.servers);

    await trial.callAll(trial.servers[0]);
    await trial.cluster.converge();
  });

  test("keeps its copy of a partition that is damaged on all nodes", async () => {
    const trial = await AccountCluster.start(3);

    for (const server of trial.servers) strikeUnusedRows(server);
    await trial.world.runFor(REPAIR_MS);

    expect(trial.servers.map(({ restarts }) => restarts)).toEqual([0, 0, 0]);
    expect(trial.servers[0].problems.join()).toContain("no other node can send partition 0");
    await trial.callAll(trial.servers[1]);
  });

  test("replaces nothing while no node can open its store, and goes on once they can", async () => {
    const trial = await AccountCluster.start(3);
    const { servers, world } = trial;

    for (const server of servers) strike(server, "unopenable");
    await world.runFor(REPAIR_MS);
    expect(servers.map(codesOf)).toEqual(Array(3).fill(["STORE_DAMAGED"]));
    for (const { storage } of servers) storage.isUnopenable = false;
    await world.runUntil(() => servers.every(({ host }) => host), REPAIR_MS, "all starts");

    expect(servers.map(({ otherStores }) => otherStores.size)).toEqual([0, 0, 0]);
    await trial.callAll(servers[0]);
  });

  test("is named by the others' health while it waits for a source in its start", async () => {
    const trial = await AccountCluster.start(3);
    const [first, second, third] = trial.servers;
    for (const server of [first, second]) strikeUnusedRows(server);

    strike(third, "unopenable");
    await trial.world.runFor(REPAIR_MS);

    expect(third.host).toBeUndefined();
    const { weaknesses } = findProblems((await trial.operate("cluster.status")) as never);
    expect(weaknesses.map(({ message }) => message)).toContainEqual(
      expect.stringMatching(`"${third.name}".*store is damaged.*no other node can send`),
    );
  });

  test("is repaired after reads have failed for a while on all nodes", async () => {
    const trial = await AccountCluster.start(3);
    for (const server of trial.servers) strikeUnusedRows(server);
    await trial.world.runFor(3_000);

    for (const { storage } of trial.servers) storage.damage = [];

    await untilRepaired(trial, ...trial.servers);
    await trial.callAll(trial.servers[0]);
  });

  test.each(["itself", "another node"])(
    "lets the next leader answer a lookup through %s",
    async (via) => {
      const trial = await AccountCluster.start(3, { partitionCount: 1 });
      const victim = leaderOf(trial.servers, 0) as SimServer;
      const asked = trial.servers.find((each) => (each === victim) === (via === "itself"));
      // Without space, the node does not restart under its caller.
      victim.storeSpace = { usedBytes: 1, freeBytes: 0 };
      victim.storage.damage.push(wholePartitionRange(0));

      const path = "/restate/invocation/Account/k0/add/unknown/output";
      const answer = (asked as SimServer).ask({ port: "ingress", method: "GET", path });

      expect((await trial.world.settle(answer, REPAIR_MS))?.status).toBe(404);
      expect(codesOf(victim)).toContain("STORE_DAMAGED");
    },
  );

  test("stops only its replica if a read of the leader's own work fails", async () => {
    const trial = await AccountCluster.start(3, { partitionCount: 1 });
    const victim = trial.servers.find((each) => each !== leaderOf(trial.servers, 0)) as SimServer;
    victim.storeSpace = { usedBytes: 1, freeBytes: 0 };
    const [start, end] = [tablePrefix(0, TABLES.timer), tablePrefix(0, TABLES.timer + 1)];
    victim.storage.damage.push({ start, end });

    leaderOf(trial.servers, 0)?.host?.processor(0)?.log.transferLeadership(victim.nodeId);
    await trial.world.runFor(3_000);

    expect([victim.restarts, victim.cluster?.groups()[1]?.isStopped]).toEqual([0, true]);
    await trial.callAll(victim);
  });

  test("survives a crash at any moment of its repair", async () => {
    const trial = await AccountCluster.start(3);
    const [victim, other] = trial.servers;
    strike(victim, "unopenable");

    for (
      let runMs = 1;
      !codesOf(victim).includes("STORE_REPAIRED") && runMs < 9_000;
      runMs *= 1.3
    ) {
      await trial.world.runFor(runMs);
      victim.crash();
      victim.start();
    }
    await untilRepaired(trial, victim);

    await trial.callAll(other);
    await trial.cluster.converge();
  });

  test("does not restart while the others need it for their majority", async () => {
    const trial = await AccountCluster.start(3);
    const [victim, , third] = trial.servers;
    third.crash();
    await trial.world.runFor(3_000);

    strike(victim, 0);
    await trial.world.runFor(10_000);
    expect([victim.restarts, codesOf(victim)]).toEqual([0, ["STORE_DAMAGED"]]);

    third.start();
    await untilRepaired(trial, victim);
  });

  test("waits for its turn although a replica has stopped", async () => {
    const trial = await AccountCluster.start(3);
    const [first, second, third] = trial.servers;
    first.crash();
    await trial.world.runFor(3_000);

    await strikeReplica(trial, second, 0);
    await trial.world.runFor(10_000);
    expect(second.restarts).toBe(0);

    // Only the restart brings the partition back if the other node stays away.
    await trial.world.runFor(55_000);
    await untilRepaired(trial, second);
    await trial.callAll(third);
  });

  test("is not away together with another one whose replica has stopped", async () => {
    const trial = await AccountCluster.start(3);
    const [first, second, third] = trial.servers;
    let awayMax = 0;
    trial.world.afterEvent = () => {
      trial.cluster.check();
      awayMax = Math.max(awayMax, trial.servers.filter(({ host }) => !host).length);
    };

    second.storage.damage.push(wholePartitionRange(1));
    await strikeReplica(trial, first, 0);
    await untilRepaired(trial, first, second);

    expect(awayMax).toBe(1);
    await trial.callAll(third);
  });

  test("is not offered the partition for which it has no image yet", async () => {
    const trial = await AccountCluster.start(3, {
      timing: { provisionWaitMs: 2_000, returnCooldownMs: 1_000, leaderBalanceIntervalMs: 1_000 },
    });
    const victim = leaderOf(trial.servers, 0) as SimServer;
    const other = trial.servers.find((each) => each !== victim) as SimServer;

    victim.snapshots.faults.isHung = true;
    strike(victim, "unopenable");
    for (let i = 0; i < 20; i++) {
      await trial.world.runFor(500);
      const groups = trial.servers.flatMap(({ cluster }) => cluster?.groups() ?? []);
      expect(groups.filter(({ transferTarget }) => transferTarget !== 0)).toEqual([]);
    }

    await trial.callAll(other, 500);
  });

  test("does not hold up a comparison whose record its image skips", async () => {
    const trial = await AccountCluster.start(3);
    const victim = trial.servers.find((each) => each !== leaderOf(trial.servers, 0)) as SimServer;
    victim.snapshots.faults.isFull = true;
    strikeUnusedRows(victim);
    await trial.world.runFor(4_000);

    const verified = verifyReplicas(trial.servers, 0);
    await trial.world.runFor(500);
    victim.snapshots.faults.isFull = false;

    expect(await trial.world.settle(verified, 5_000)).toContain("incomplete");
  });

  test("that takes no more writes repairs it in one restart", async () => {
    const trial = await AccountCluster.start(3);
    const [victim, other] = trial.servers;

    damageStore(victim, 0);
    victim.run?.engine?.failCompaction();
    await untilRepaired(trial, victim);

    expect(victim.restarts).toBe(1);
    await trial.callAll(other);
  });

  test("waits for space, says how much, and lets others serve meanwhile", async () => {
    const trial = await AccountCluster.start(3);
    const id = leaderOf(trial.servers, 0) === trial.servers[2] ? 1 : 0;
    const victim = leaderOf(trial.servers, id) as SimServer;
    victim.storeSpace = { usedBytes: 4_000e6, freeBytes: 1_000e6 };

    await strikeReplica(trial, victim, id);
    // An election timeout would take longer.
    await trial.callAll(trial.servers[2], 2_500);
    const verified = verifyReplicas(trial.servers, id);
    expect(await trial.world.settle(verified, 5_000)).toContain("incomplete");
    await trial.world.runFor(3_000);
    expect([victim.restarts, victim.otherStores.size]).toEqual([0, 0]);
    expect(victim.problems.join()).toContain("needs 4000 MB more free space");

    // The node cannot start on these rows.
    const ends: string[] = [];
    victim.environment.onEnded = (_, error) => ends.push(error.message);
    victim.crash();
    victim.start();
    await trial.world.runFor(3_000);
    expect(ends).toEqual([expect.stringContaining("needs 4000 MB more free space")]);

    victim.storeSpace = { usedBytes: 4_000e6, freeBytes: 5_000e6 };
    victim.start();
    await untilRepaired(trial, victim);
  });

  test("gives up on a disk that keeps failing, and leads nothing", async () => {
    const trial = await AccountCluster.start(3);
    const [victim, other] = trial.servers;
    for (let i = 0; i < 3; i++) {
      strike(victim, 0);
      await untilRepaired(trial, victim);
    }

    strike(victim, 0);
    await trial.world.runFor(10_000);
    scan(victim, 0);
    await trial.callAll(other);
    await trial.world.runFor(10_000);

    expect(victim.restarts).toBe(3);
    expect(victim.problems.join()).toContain("replace the disk");
    expect(victim.otherStores.size).toBe(1);
    expect(victim.host?.leaderCount).toBe(0);
  });

  test("keeps its copy when it goes on alone after the loss of the others", async () => {
    const trial = await AccountCluster.start(3);
    const [survivor, ...lost] = trial.servers;
    const lostNodes = lost.map(({ nodeId }) => nodeId);
    for (const server of lost) server.crash();
    await trial.world.runFor(3_000);
    strikeUnusedRows(survivor);
    await trial.world.runFor(1_000);
    expect(codesOf(survivor)).toContain("STORE_DAMAGED");

    await restart(trial, survivor, { trustsClock: true });
    expect(survivor.otherStores.size).toBe(0);
    await recoverAlone(trial, survivor, lostNodes);

    await trial.callAll(survivor);
  });

  test("goes back to the damaged files if the others are lost during the repair", async () => {
    const trial = await AccountCluster.start(3);
    const [survivor, ...lost] = trial.servers;
    const lostNodes = lost.map(({ nodeId }) => nodeId);
    strikeUnusedRows(survivor);
    await trial.world.runUntil(() => survivor.restarts > 0, REPAIR_MS, "a restart");
    for (const server of lost) server.crash();
    await trial.world.runFor(10_000);
    expect(codesOf(survivor)).toContain("STORE_REBUILDING");

    // The operator renames the folder, as the manual says.
    survivor.crash();
    const [[path, damaged]] = [...survivor.otherStores] as [[string, SimStorage]];
    survivor.storage.takeFrom(damaged);
    survivor.otherStores.delete(path);
    await recoverAlone(trial, survivor, lostNodes);

    await trial.callAll(survivor);
    expect(codesOf(survivor)).not.toContain("STORE_REBUILDING");
  });

  test("never replaces the only copy, and says what to do", async () => {
    const trial = await AccountCluster.start(1, { nodeCopies: 1 });
    const [only] = trial.servers;

    strike(only, 0);
    await trial.world.runFor(5_000);
    expect([only.restarts, codesOf(only)]).toEqual([0, ["STORE_DAMAGED"]]);

    only.crash();
    const ends: string[] = [];
    only.environment.onEnded = (_, error) => ends.push(error.message);
    strike(only, "unopenable");
    await trial.world.runFor(5_000);
    expect(ends).toEqual([expect.stringContaining("has no other replica, so restore a backup")]);
    expect(only.otherStores.size).toBe(0);

    // With the files readable again, as after a fault of the cable, nothing is missing.
    Object.assign(only.storage, { damage: [], isUnopenable: false });
    only.start();
    await untilRepaired(trial, only);
    await trial.callAll(only);
  });
});
