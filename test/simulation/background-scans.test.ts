// Method: three whole nodes under virtual time, whose one partition has several slices.
import { expect, onTestFinished, test, vi } from "vitest";
import { assertPresent } from "#base/assert";
import { Digester } from "#runtime/partition/digest/digester";
import { SchemaRegistry } from "#runtime/schema/index";
import { AccountCluster, codesOf } from "./nodes/account-cluster.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import { SimLedger } from "./nodes/sim-ledger.ts";

const SETTINGS = { partitionCount: 1, nodeCopies: 3, threads: 1, scanBytesPerSecond: 16_384 };

test("a comparison goes on where a restart of all nodes has left it", async () => {
  const trial = await AccountCluster.start(3, { ...SETTINGS, digestIntervalMs: 10_000 });
  const { world, servers, cluster } = trial;
  for (let round = 0; round < 5; round++) await trial.callAll(servers[0]);
  const leader = () => leaderOf(servers, 0);
  const slice = () => leader()?.host?.processor(0)?.store.digestSlice;
  const position = () => Buffer.from(slice()?.from ?? []).toString("hex");
  await world.runUntil(() => position() !== "", 60_000, "a second slice");
  const [stopped, equalAtMs] = [position(), slice()?.equalAtMs];

  await world.settle(Promise.all(servers.map((server) => server.stop())));
  await cluster.recover();

  expect(position()).toBe(stopped);
  await world.runUntil(() => position() !== stopped, 60_000, "the next slice");
  expect([position() > stopped, slice()?.equalAtMs]).toEqual([true, equalAtMs]);
  await world.runUntil(() => slice()?.equalAtMs !== equalAtMs, 60_000, "the end of the round");
  const { partition } = assertPresent(leader()?.run, "the partition is led").metrics;
  expect([...partition.replicasEqualAge.samples()]).toHaveLength(1);
});

test("health names the node that keeps a comparison from finishing", async () => {
  const { world, servers } = await AccountCluster.start(3, {
    ...SETTINGS,
    digestIntervalMs: 5_000,
  });
  const leader = assertPresent(leaderOf(servers, 0), "the partition is led");
  const gone = assertPresent(
    servers.find((server) => server !== leader),
    "it has followers",
  );
  const reason = `no digest from N${gone.nodeId}`;
  const reported: unknown[] = [];
  const { conditions } = assertPresent(leader.run, "the leader runs");
  const replace = conditions.replace.bind(conditions);
  // The condition shows only after a quarter of an hour, which takes too long to simulate.
  conditions.replace = (code, findings) => {
    if (code === "BACKGROUND_SCAN_STUCK") reported.push(...findings);
    replace(code, findings);
  };

  gone.crash();
  await world.runUntil(() => reported.length > 0, 60_000, "a report");

  expect(reported).toEqual([{ partition: 0, detail: `replicas: ${reason}` }]);
  expect(codesOf(leader)).not.toContain("BACKGROUND_SCAN_STUCK");
});

test("every replica reports a difference, so health keeps it without its leader", async () => {
  const settings = { ...SETTINGS, digestIntervalMs: 5_000 };
  const { world, servers } = await AccountCluster.start(3, settings);
  const reporting = () =>
    servers.filter(({ host }) => host?.scanProblems()[0]?.reason.endsWith(" differ")).length;
  let count = 0;
  const compute = vi.spyOn(Digester.prototype, "compute");
  const violate = vi.spyOn(SimLedger.prototype, "violate").mockReturnValue();
  onTestFinished(() => void vi.restoreAllMocks());

  compute.mockImplementation(async () => ({ digest: `${count++}`, restMs: 0 }));
  await world.runUntil(() => reporting() === 3, 60_000, "three reports");
  compute.mockRestore();

  await world.runUntil(() => reporting() === 0, 60_000, "an equal round");
  for (const [text] of violate.mock.calls) expect(text).toMatch(/Replicas of .* differ/);
});

test("a node forgets a removed deployment that no call needs", async () => {
  const { world, servers } = await AccountCluster.start(1, { ...SETTINGS, nodeCopies: 1 });
  const [server] = servers;
  const listed = await world.settle(
    server.ask({ port: "admin", method: "GET", path: "/deployments" }),
  );
  const [{ id }] = JSON.parse(new TextDecoder().decode(listed?.body)).deployments;
  const path = `/deployments/${id}?force=true`;
  const { host } = server;
  const hasRound = () => host?.scans.agesMs().some(([scan]) => scan === "removed-deployments");
  const forgotten = vi.spyOn(SchemaRegistry.prototype, "forgetRemoved");
  onTestFinished(() => forgotten.mockRestore());

  await world.settle(server.ask({ port: "admin", method: "DELETE", path }));
  await world.runFor(60_100);
  // The retained invocations take longer than that to read at this rate.
  expect(hasRound()).toBe(false);
  await world.runFor(3_000);

  expect(hasRound()).toBe(true);
  await world.runFor(610_000);
  // The retained invocations could be restarted on it.
  expect(forgotten.mock.calls).toEqual([]);

  world.leap(400 * 86_400_000);
  await world.runFor(3 * 610_000);

  expect([hasRound(), forgotten.mock.calls]).toEqual([false, [[new Set([id])]]]);
});
