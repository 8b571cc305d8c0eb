// One clock of a cluster is wrong by days. Time is virtual, and the world's own is the truth.
import { expect, test } from "vitest";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const [DAY, WEEK] = [86_400_000, 7 * 86_400_000];

async function start(machines: number, { nodeCopies = 2, threads = 1 } = {}) {
  const runs: unknown[] = [];
  const transfer: Handler = async (_, input) => void runs.push(input);
  const bank = await BackedUpBank.start({
    ...{ seed: 1, machines, handlers: new Map([["Bank/transfer", transfer]]) },
    settings: { partitionCount: 3, digestIntervalMs: 0, nodeCopies, threads },
  });
  const { world, cluster } = bank;
  await world.runFor(8_000);
  const send = async (server: SimServer, json: string, query = "") => {
    const path = `/Bank/transfer/send${query}`;
    const answer = await world.settle(server.ask({ port: "ingress", method: "POST", path, json }));
    expect(answer?.status).toBe(202);
  };
  const first = cluster.servers[0] as SimServer;
  for (let count = 0; count < 12; count++) await send(first, "in three days", "?delay=3d");
  /** Returns how far the stored times of invocations lie from the truth at most. */
  const worstStampMs = async () => {
    let worstMs = 0;
    for (const { host } of cluster.servers) {
      await host?.flush();
      for (const id of host?.partitionIds ?? []) {
        for await (const [, status] of host?.tables(id).invocations() ?? [])
          worstMs = Math.max(worstMs, Math.abs(status.metadata.createdAtMs - world.wallMs));
      }
    }
    return worstMs;
  };
  const sick = cluster.servers.find(({ host }) => host?.leaderCount) as SimServer;
  const machine = cluster.servers.filter(({ firstName }) => firstName === sick.firstName);
  return { bank, world, cluster, runs, send, sick, machine, worstStampMs };
}

test.for([
  ["jumps ahead", WEEK, 1],
  ["jumps back", -WEEK, 1],
  ["jumps ahead under two nodes", WEEK, 2],
] as const)("a leader whose clock %s stamps the true time, and hands over", async (it) => {
  const [, offsetMs, threads] = it;
  const { bank, world, runs, send, sick, machine, worstStampMs } = await start(3, { threads });
  for (const server of machine) server.setClock(offsetMs);
  for (let count = 0; count < 12; count++) await send(sick, "soon", "?delay=1s");
  await world.runFor(15_000);

  expect(runs).toEqual(Array(12).fill("soon"));
  expect(await world.settle(worstStampMs())).toBeLessThan(60_000);
  expect(machine.map(({ host }) => host?.leaderCount)).toEqual(machine.map(() => 0));
  expect(sick.problems.join()).toMatch(/clock differs from the others by 604800 s/);
  expect(bank.conditions.toSorted()).toEqual(["CLOCKS_DIFFER", "NODE_CANNOT_LEAD"]);
});

test.for([
  ["ahead", WEEK, 2, false],
  ["ahead, with the only copy of a partition", WEEK, 1, false],
  ["ahead, beside a dead node", WEEK, 2, true],
  ["behind, beside a dead node", -WEEK, 2, true],
] as const)("a node that starts %s stamps the true time", async (it) => {
  const [, offsetMs, nodeCopies, isOneDead] = it;
  const { world, cluster, runs, send, sick, worstStampMs } = await start(3, { nodeCopies });
  sick.crash();
  if (isOneDead) cluster.servers.find((server) => server !== sick)?.crash();
  sick.setClock(offsetMs);
  sick.start();
  await world.runUntil(() => sick.host !== undefined, 30_000, "a start");
  await send(sick, "in three days", "?delay=3d");
  for (let count = 0; count < 12; count++) await send(sick, "soon", "?delay=1s");
  await world.runFor(5_000);

  expect(runs).toEqual(Array(12).fill("soon"));
  expect(await world.settle(worstStampMs())).toBeLessThan(60_000);
});

test.for([1, 2, 3])("%i machines follow a jump that all of them share", async (machines) => {
  const { bank, world, cluster, runs } = await start(machines);
  const terms = cluster.leadershipCount;
  for (const server of cluster.servers) server.setClock(4 * DAY);
  // A timer looks at the clock once a minute.
  await world.runFor(62_000);

  expect(runs).toEqual(Array(12).fill("in three days"));
  expect(bank.conditions).toEqual([]);
  expect(cluster.leadershipCount).toBe(terms);
});

test.for([
  ["behind", -WEEK, {}, "the third machine starts"],
  ["ahead under two nodes", WEEK, { threads: 2 }, "the third machine starts"],
  ["ahead, with the only copy of a partition", WEEK, { nodeCopies: 1 }, "the third machine starts"],
  ["ahead", WEEK, {}, "it is set"],
] as const)("after a power loss, two machines wait beside a clock that is %s", async (it) => {
  const [, offsetMs, settings, remedy] = it;
  const { world, cluster, runs, send, sick, machine, worstStampMs } = await start(3, settings);
  const sound = cluster.servers.find((server) => !machine.includes(server)) as SimServer;
  const today = new Date(world.wallMs).toISOString().slice(0, 10);
  for (const server of cluster.servers) server.crash();
  for (const server of machine) server.setClock(offsetMs);
  for (const server of machine) server.start();
  await world.runFor(10_000);
  expect(sick.problems.join()).toMatch(/no other answers/);
  for (const server of cluster.servers) if (server.firstName === sound.firstName) server.start();
  await world.runFor(20_000);
  expect(cluster.servers.filter(({ isOpen }) => isOpen)).toHaveLength(0);
  expect(sick.problems.join()).toMatch(new RegExp(`${sound.name} has ${today}.* log is ${today}`));

  if (remedy === "it is set") sick.setClock(0);
  else cluster.startAll();
  await world.runUntil(() => sick.host !== undefined, 30_000, "a start");
  for (let count = 0; count < 12; count++) await send(sick, "soon", "?delay=1s");
  await world.runFor(12_000);

  expect(runs).toEqual(Array(12).fill("soon"));
  expect(await world.settle(worstStampMs())).toBeLessThan(120_000);
  const blamed = cluster.servers.filter(({ problems }) => / s (ahead|behind)/.test(`${problems}`));
  expect(blamed.map(({ name }) => name)).toEqual(remedy === "it is set" ? [] : [sick.firstName]);
});

test.for([WEEK, -WEEK])(
  "of five clocks, one that is off by %i ms does not beat two",
  async (ms) => {
    const { world, cluster, runs, send, sick, worstStampMs } = await start(5);
    const sound = cluster.servers.filter((server) => server !== sick).slice(0, 2);
    for (const server of cluster.servers) server.crash();
    sick.setClock(ms);
    for (const server of sound) server.start();
    await world.runFor(8_000);
    sick.start();
    await world.runFor(8_000);
    expect([sick, ...sound].map(({ isOpen }) => isOpen)).toEqual([false, false, false]);

    cluster.startAll();
    await world.runUntil(() => sick.host !== undefined, 30_000, "a start");
    await send(sick, "soon", "?delay=1s");
    await world.runFor(5_000);

    expect(runs).toEqual(["soon"]);
    expect(await world.settle(worstStampMs())).toBeLessThan(60_000);
  },
);

test("a node whose clock jumps back beside a dead node is the only one blamed", async () => {
  const { world, cluster, sick } = await start(3);
  const [dead, sound] = cluster.servers.filter((server) => server !== sick);
  dead?.crash();
  sick.setClock(-WEEK);
  await world.runFor(12_000);

  expect(sick.problems.join()).toMatch(/604800.0 s behind/);
  expect(sound?.problems.join()).not.toMatch(/ s (ahead|behind)/);
});
