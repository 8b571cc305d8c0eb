// Method: whole nodes under virtual time, of which one has long turns and so starts few calls in a
// second. `unit/runtime/partition/admission.test.ts` has the pace itself.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { keyedPartitionKey } from "#core/model/index";
import { leaderOf } from "./nodes/node-checks.ts";
import type { HttpAnswer } from "./nodes/sim-ports.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { SubscribedCluster } from "./nodes/subscribed-cluster.ts";

const SEND = { port: "ingress", method: "POST", path: "/Account/k/add/send?delay=1d" } as const;
const SLOW_TURN_MS = 200;

async function start({ partitionCount = 1, machines = 3, seed = 1 } = {}) {
  const settings = { partitionCount, nodeCopies: 2, digestIntervalMs: 0 };
  const groupLimits = { messageBytesMax: 2 ** 20, applyingBytesMax: 2 ** 20 };
  const run = await SubscribedCluster.start({
    seed,
    machines,
    settings: { ...settings, groupLimits, compactionBytes: 2 ** 30, segmentBytes: 2 ** 20 },
  });
  await run.world.runFor(10_000);
  const { servers } = run.cluster;
  const leader = assertPresent(leaderOf(servers, 0), "the partition is led");
  const other = servers.find((server) => server !== leader) as SimServer;
  return { run, leader, other };
}

/** Counts answers by their status and the time after which to try again. */
function tally(answers: readonly (HttpAnswer | undefined)[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const answer of answers) {
    const { status, headers } = assertPresent(answer, "the node answers");
    const name = [status, headers.get("retry-after")].join(" ").trim();
    counts[name] = (counts[name] ?? 0) + 1;
  }
  return counts;
}

async function countScheduled({ host }: SimServer): Promise<number> {
  await host?.flush();
  let count = 0;
  for await (const [, { kind }] of host?.tables(0).invocations() ?? []) {
    if (kind === "scheduled") count++;
  }
  return count;
}

test("an overloaded leader refuses only what it has not taken, and loses no record", async () => {
  const { run, leader, other } = await start();
  const { world, cluster } = run;
  await run.subscribe();
  const { process } = assertPresent(leader.run, "it runs");
  const { defer } = process;
  process.defer = (next) => void process.after(SLOW_TURN_MS, next);
  const { leadershipCount } = cluster;

  const own: Promise<HttpAnswer | undefined>[] = [];
  const forwarded: typeof own = [];
  for (let step = 0; step < 32; step++) {
    for (let i = 0; i < 30; i++) own.push(leader.ask(SEND));
    for (let i = 0; i < 170; i++) forwarded.push(other.ask(SEND));
    run.write(1);
    await world.runFor(100);
  }
  process.defer = defer;
  const ofLeader = tally(await world.settle(Promise.all(own)));
  const ofOther = tally(await world.settle(Promise.all(forwarded)));

  const both = { "202": expect.any(Number), "429 1": expect.any(Number) };
  expect([ofLeader, ofOther]).toEqual([both, both]);
  const acceptedCount = (ofLeader["202"] ?? 0) + (ofOther["202"] ?? 0);
  expect(await world.settle(countScheduled(leader))).toBe(acceptedCount);
  expect(cluster.leadershipCount).toBe(leadershipCount);
  await run.check();
});

/** Starts a cluster in which the leader of partition 0 has a partition with other followers. */
async function startWithWellPartition() {
  // A seed draws the leaders, and any change of the product's random draws changes those.
  for (let seed = 2; seed < 20; seed++) {
    const { run, leader } = await start({ partitionCount: 5, machines: 5, seed });
    const { servers, partitionIds } = run.cluster;
    const holds = (server: SimServer, id: number) => server.host?.partitionIds.includes(id);
    const followers = servers.filter((each) => each !== leader && holds(each, 0));
    // A node tells a stuck log from its own stalled disk by another of its replicas that advances.
    const wellId = partitionIds.find(
      (id) =>
        holds(leader, id) &&
        !followers.every((each) => holds(each, id)) &&
        !followers.some((each) => each === leaderOf(servers, id)),
    );
    if (wellId !== undefined) return { world: run.world, leader, followers, wellId };
  }
  throw new Error("No seed has such a partition");
}

test("a partition whose log is stuck does not hold up the calls of others", async () => {
  const { world, leader, followers, wellId } = await startWithWellPartition();
  const sendTo = (id: number) => {
    const key = [..."abcdefghijklmnopqrstuvwxyz"].find(
      (each) => leader.cluster?.table.partitionIdOf(keyedPartitionKey(each)) === id,
    );
    return { ...SEND, path: SEND.path.replace("/k/", `/${assertPresent(key, "a key fits")}/`) };
  };
  const [stuck, well] = [sendTo(0), sendTo(wellId)];
  const { latencyMs } = leader.log.faults;
  for (const { log } of followers) log.faults.latencyMs = [20_000, 20_000];
  // After long turns, few records fill the window.
  const { process } = assertPresent(leader.run, "it runs");
  const { defer } = process;
  process.defer = (next) => void process.after(SLOW_TURN_MS, next);
  const taken = Array.from({ length: 800 }, () => leader.ask(stuck));
  await world.runFor(2_000);
  process.defer = defer;
  for (let step = 0; step < 50; step++) {
    for (let i = 0; i < 5; i++) void leader.ask(well);
    await world.runFor(100);
  }

  const answers: (HttpAnswer | undefined)[] = [];
  for (let i = 0; i < 200; i++) void leader.ask(well).then((answer) => answers.push(answer));
  void leader.ask(stuck).then((answer) => answers.push(answer));
  await world.runFor(200);

  expect(tally(answers)).toEqual({ "202": 200, "429 1": 1 });
  for (const { log } of followers) log.faults.latencyMs = latencyMs;
  expect(tally(await world.settle(Promise.all(taken)))).toEqual({ "202": 800 });
  expect((await world.settle(leader.ask(stuck)))?.status).toBe(202);
});

test("calls for a partition without a leader wait only within a bound", async () => {
  const { run, other } = await start();
  const { world, cluster } = run;
  for (const server of cluster.servers) if (server !== other) server.crash();
  void other.ask(SEND);
  await world.runFor(5_000);

  const headers = { "content-type": "application/json" };
  const large = { ...SEND, headers, body: Buffer.alloc(2 ** 20, "1") };
  const answers: (HttpAnswer | undefined)[] = [];
  for (let i = 0; i < 20; i++) void other.ask(large).then((answer) => answers.push(answer));
  await world.runFor(5_000);

  expect(tally(answers)).toEqual({ "503": 4 });
});
