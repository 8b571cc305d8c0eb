// The index on nodes that do not lead: followers, and those without a replica.
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { COMMAND_TYPES } from "#core/model/index";
import { idIn, until } from "#fixtures/partition-cluster";
import { PIN, run, suspend } from "#fixtures/partition-commands";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const ID = idIn(0, "other nodes");
let life: IndexedCluster;

afterEach(() => life.close());

test("a node without a replica builds its index while an invocation is suspended", async () => {
  life = await IndexedCluster.start([1, 2]);
  // Only its journal says that the step is a timer.
  const effects = [PIN, { ...run(1), type: COMMAND_TYPES.sleep }, suspend(1)];
  vi.spyOn(life.cluster.node(1).invoker, "invoke").mockImplementation((host, { token }) => {
    setImmediate(() => host.report(ID, token, effects, undefined));
  });
  await life.send(ID, "hold");
  const leading = life.open(1, true);
  await expect.poll(() => idsFound(leading, `id:${ID} waits:timer`)).toEqual([ID]);

  expect(await idsFound(life.open(3, true), `id:${ID} waits:timer`)).toEqual([ID]);
});

test("a follower that is ahead of its leader keeps no old journal", async () => {
  life = await IndexedCluster.start([1, 2, 3]);
  const [group, { invoker }] = [life.cluster.group(0), life.cluster.node(1)];
  await life.send(ID, "hold");
  await invoker.whenRunning(ID);
  const following = life.open(2, true);
  const countIn = async (node: Introspection) => {
    const rows = await rowsOf(node, "SELECT id, count(*) AS n FROM sys_journal GROUP BY id");
    return rows.find((row) => row["id"] === ID)?.["n"];
  };
  await idsFound(following, "");
  expect(await countIn(following)).toBe(1);
  // The leader waits before it applies the end, as it would for a read from its disk.
  const machine = group.members.get(1)?.machine;
  if (machine === undefined) throw new Error("Node 1 has no replica");
  const [disk, apply] = [Promise.withResolvers<void>(), machine.applyBatch.bind(machine)];
  vi.spyOn(machine, "applyBatch").mockImplementation((...batch) =>
    disk.promise.then(() => apply(...batch)),
  );
  const before = group.entries.length;
  invoker.finish(ID);
  await until(() => (group.members.get(2)?.applied ?? 0) > before);
  await countIn(following);

  disk.resolve();
  await group.settled();

  expect(await countIn(following)).toBe(2);
});

test("a row that arrives during the build is there once, though a leader was away", async () => {
  life = await IndexedCluster.start();
  const { feed } = life.cluster.node(3).host;
  const tellAll = feed.sendNextRows.bind(feed);
  vi.spyOn(feed, "sendNextRows").mockImplementationOnce(async (partitionId) => {
    await life.send(ID, "hold");
    // This makes the leader write the row.
    await life.cluster.node(1).host.feed.catchUp(false);
    const isWhole = await tellAll(partitionId);
    vi.spyOn(feed, "catchUp").mockResolvedValueOnce(false);
    return isWhole;
  });

  const twice = "SELECT id FROM sys_invocation GROUP BY id HAVING count(*) > 1";
  const index = life.open(3, true);
  expect(await rowsOf(index, twice)).toEqual([]);
  expect(await rowsOf(index, "SELECT id FROM sys_invocation")).toContainEqual({ id: ID });
});

test("a query outlasts its timeout while the rows of another node keep arriving", async () => {
  const queryTimeoutMs = 15_000;
  life = await IndexedCluster.start();
  await life.send(ID, "hold");
  const { feed } = life.cluster.node(3).host;
  const tellAll = feed.sendNextRows.bind(feed);
  const endMs = performance.now() + queryTimeoutMs + 2_000;
  vi.spyOn(feed, "sendNextRows").mockImplementation(async (partitionId) =>
    performance.now() < endMs ? sleep(200, false) : tellAll(partitionId),
  );

  const index = life.open(3, true, undefined, {}, { queryTimeoutMs });

  expect(await rowsOf(index, "SELECT id FROM sys_invocation")).toContainEqual({ id: ID });
});

test("a query ends although its partition is invalidated during every read", async () => {
  life = await IndexedCluster.start();
  await life.send(ID, "hold");
  const { feed } = life.cluster.node(3).host;
  const tellAll = feed.sendNextRows.bind(feed);
  vi.spyOn(feed, "sendNextRows").mockImplementation((partitionId) =>
    tellAll(partitionId).finally(() => feed.reset(partitionId)),
  );

  const rows = await rowsOf(life.open(3, true), "SELECT id FROM sys_invocation");

  expect(rows).toContainEqual({ id: ID });
});

test("a node reads no further rows for an index that has ended", async () => {
  life = await IndexedCluster.start();
  const { feed } = life.cluster.node(3).host;
  await feed.begin({ onChanges: () => undefined, isBehind: () => false }, false);

  feed.end();

  await expect(feed.sendNextRows(0)).rejects.toThrow("has ended during its build");
});
