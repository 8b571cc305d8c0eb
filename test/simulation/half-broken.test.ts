// Method: three whole nodes under virtual time, whose disks and links fail by halves while clients
// call through all of them. The bounds are those that the manual promises.
import { expect, test } from "vitest";
import { HalfBrokenTrial } from "./nodes/half-broken.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const LOAD = { keys: 9, pauseMs: 1_500 };
/** This is more than a link of 128 kbit/s carries. */
const BULKY_LOAD = { ...LOAD, payloadBytes: 8_000 };
const SERVED_MS = 10_000;
const MOVED_MS = 30_000;
const PROBATION_MS = 30_000;

const slowDisk = ({ log }: SimServer, ms = 500) =>
  Object.assign(log.faults, { latencyMs: [ms, ms] });
const thinLink = ({ environment, machine }: SimServer) =>
  environment.network.impair(machine, { bitsPerSecond: 128_000 });
const lossyLink = ({ environment, machine }: SimServer) =>
  environment.network.impair(machine, { lossShare: 0.2 });
const unfitnessOf = ({ cluster }: SimServer) => cluster?.fitness.unfitness;

/** Returns the nodes that a node's health names as unable to lead, each with the message. */
function namedBy({ run }: SimServer): readonly (readonly [number | undefined, string])[] {
  const conditions = run?.conditions.list().filter(({ code }) => code === "NODE_CANNOT_LEAD") ?? [];
  return conditions.map(({ node, message }) => [node, message]);
}

test.each([
  ["between two batches", false],
  ["in the middle of a batch", true],
])("if a disk hangs %s, every call is served within 10 s, once", async (_, isEngineFirst) => {
  const trial = new HalfBrokenTrial(1);
  const servers = await trial.start();
  const [sick] = servers;
  // If the engine hangs first, the log still commits entries, which then wait for their rows.
  sick.storage.isHung = isEngineFirst;
  trial.call({ keys: 18, pauseMs: 500 });
  await trial.world.runFor(1_000);

  sick.hangDisk(true);
  await trial.world.runFor(8_000);
  await trial.stopCalling(SERVED_MS);

  expect(trial.slowestMs).toBeLessThan(SERVED_MS);
  expect(trial.ledBy(sick)).toBe(0);
  const named = [[sick.nodeId, expect.stringContaining("a write unfinished")]];
  expect(servers.map(namedBy)).toEqual([named, named, named]);
  sick.hangDisk(false);
  await trial.cluster.converge();
  expect(trial.faults).toEqual([]);
});

test("a hung follower takes no more entries, and catches up when its disk returns", async () => {
  const trial = new HalfBrokenTrial(3, {
    compactionBytes: 2_048,
    groupLimits: { keptTailBytes: 0 },
  });
  const [, sick] = await trial.start();
  const logEnds = () => sick.cluster?.groups().map(({ lastIndex }) => lastIndex);
  const { snapshots } = trial.cluster;
  trial.call(LOAD);
  sick.hangDisk(true);
  await trial.world.runFor(SERVED_MS);
  const before = logEnds();
  trial.slowestMs = 0;

  await trial.world.runFor(5_000);
  await trial.stopCalling(SERVED_MS);

  expect(logEnds()).toEqual(before);
  expect(trial.slowestMs).toBeLessThan(1_000);
  sick.hangDisk(false);
  await trial.cluster.converge();
  expect(trial.cluster.snapshots).toBe(snapshots);
  expect(trial.faults).toEqual([]);
});

test.each([
  ["a slow disk", slowDisk, LOAD, "disk-slow"],
  ["a thin link", thinLink, BULKY_LOAD, "link"],
  ["a lossy link", lossyLink, LOAD, "link"],
] as const)(
  "a node with %s leads nothing within 30 s, and for as long as that lasts",
  async (...row) => {
    const [, impair, load, cause] = row;
    const trial = new HalfBrokenTrial(4);
    const servers = await trial.start();
    const [sick] = servers;
    trial.call(load);

    impair(sick);
    await trial.world.runUntil(
      () => trial.ledBy(sick) === 0,
      MOVED_MS,
      "a node that leads nothing",
    );
    await trial.stopCalling(4 * MOVED_MS);
    const terms = trial.terms();
    // The cluster is idle now, so the node has to find out by itself that it is still ill.
    await trial.world.runFor(3 * PROBATION_MS);

    expect(servers.map((server) => unfitnessOf(server)?.cause)).toEqual([
      cause,
      undefined,
      undefined,
    ]);
    expect(trial.ledBy(sick)).toBe(0);
    expect(trial.terms()).toEqual(terms);
    expect(trial.faults).toEqual([]);

    slowDisk(sick, 0.1);
    sick.environment.network.impair(sick.machine);
    await trial.cluster.until(
      () => trial.ledBy(sick) > 0,
      3 * PROBATION_MS,
      () => "it leads nothing",
    );
  },
);

test("a slow disk is found within 30 s although all its writes are large", async () => {
  const trial = new HalfBrokenTrial(4);
  const [sick] = await trial.start();
  trial.call({ keys: 6, pauseMs: 300, payloadBytes: 400_000 });

  slowDisk(sick);
  await trial.world.runUntil(() => trial.ledBy(sick) === 0, MOVED_MS, "a node that leads nothing");

  expect([unfitnessOf(sick)?.cause, trial.faults]).toEqual(["disk-slow", []]);
});

test.each<[string, (servers: readonly SimServer[]) => void]>([
  ["all disks hang", (all) => all.map((server) => server.hangDisk(true))],
  ["all disks are slow", (all) => all.map((server) => slowDisk(server))],
  [
    "an overloaded node notices its writes and pings late",
    ([busy]) => {
      const { environment, machine } = Object.assign(busy as SimServer, { busyShare: 1 });
      slowDisk(busy as SimServer, 300);
      environment.network.impair(machine, { distanceMs: 150 });
    },
  ],
])("no leader changes while %s", async (_, impair) => {
  const trial = new HalfBrokenTrial(5);
  const servers = await trial.start();
  const terms = trial.terms();
  trial.call({ keys: 6, pauseMs: 2_000 });

  impair(servers);
  await trial.world.runFor(MOVED_MS);

  expect(trial.terms()).toEqual(terms);
  expect(servers.flatMap(namedBy)).toEqual([]);
});

test.each([1, 2, 3])("no leader changes when all busy disks become slow, seed %i", async (seed) => {
  const trial = new HalfBrokenTrial(seed);
  const servers = await trial.start();
  trial.call({ keys: 3, pauseMs: 700 });
  await trial.world.runFor(12_000);
  const terms = trial.terms();

  for (const server of servers) slowDisk(server);
  await trial.world.runFor(15_000);

  expect(trial.terms()).toEqual(terms);
});

// Such links stall for seconds at times, so Raft's own timeouts may still cause an election.
test("no node is unfit while all links lose packets", async () => {
  const trial = new HalfBrokenTrial(5);
  const servers = await trial.start();

  for (const { environment, machine } of servers) {
    environment.network.impair(machine, { lossShare: 0.1 });
  }
  await trial.world.runFor(PROBATION_MS);

  expect(servers.flatMap(namedBy)).toEqual([]);
});

test("a node in a distant region leads like the others", async () => {
  const trial = new HalfBrokenTrial(5);
  const servers = await trial.start();
  const [far] = servers;
  far.crash();
  far.environment.network.impair(far.machine, { distanceMs: 150 });
  await trial.world.runFor(1_000);
  far.start();

  await trial.cluster.until(
    () => trial.ledBy(far) > 0,
    MOVED_MS,
    () => "it leads nothing",
  );
  await trial.world.runFor(MOVED_MS);

  expect(trial.ledBy(far)).toBe(1);
  expect(servers.flatMap(namedBy)).toEqual([]);
});

test("a node returns later after each fault, and the cluster is idle afterwards", async () => {
  const trial = new HalfBrokenTrial(6);
  const servers = await trial.start();
  const [sick] = servers;
  const { world, cluster } = trial;
  const probations: number[] = [];

  for (let round = 0; round < 2; round++) {
    sick.hangDisk(true);
    trial.call(LOAD);
    await world.runFor(1);
    await trial.stopCalling(2 * SERVED_MS);
    await world.runUntil(() => unfitnessOf(sick) !== undefined, SERVED_MS, "a verdict");
    sick.hangDisk(false);
    const wellAtMs = world.nowMs;
    await cluster.until(
      () => unfitnessOf(sick) === undefined,
      3 * PROBATION_MS,
      () => "no return",
    );
    probations.push(Math.round((world.nowMs - wellAtMs) / PROBATION_MS));
  }

  expect(probations).toEqual([1, 2]);
  await cluster.until(
    () => trial.ledBy(sick) > 0,
    MOVED_MS,
    () => "it leads nothing",
  );
  await world.runFor(5_000);
  const writes = () => servers.map(({ log }) => log.writeCount);
  const before = writes();
  await world.runFor(5_000);
  expect(writes()).toEqual(before);
});

test("an unfit node loses elections to a fit one, but leads if no other can", async () => {
  const trial = new HalfBrokenTrial(7);
  const [sick, second, third] = await trial.start();
  const { world } = trial;
  trial.call(LOAD);
  slowDisk(sick);
  await world.runUntil(() => trial.ledBy(sick) === 0, MOVED_MS, "a node that leads nothing");
  await trial.stopCalling(SERVED_MS);
  slowDisk(sick, 0.1);
  for (const log of second.cluster?.partitions() ?? []) log.transferLeadership(third.nodeId);
  await world.runFor(2_000);

  third.crash();
  await world.runFor(1_000);
  expect([sick, second].map((server) => trial.ledBy(server))).toEqual([0, 4]);

  // The second node still votes, but has said that it takes no leaderships.
  await world.settle(second.cluster?.drainLeadership(0) ?? Promise.resolve(), SERVED_MS);
  await world.runFor(3_000);
  expect(unfitnessOf(sick)).toBeUndefined();
  await world.settle(second.cluster?.drainLeadership(2_000) ?? Promise.resolve(), SERVED_MS);
  expect(trial.ledBy(sick)).toBe(4);
});
