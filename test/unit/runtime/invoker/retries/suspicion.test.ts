// Method: real invokers with the default retry policy, and a model of workers in virtual time.
// `simulation/crashing-call.test.ts` has whole nodes.
import { expect, test } from "vitest";
import { type Call, Fleet, type FleetOptions } from "./fleet.ts";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const NEVER_ENDS = { stepMs: 1e9 };
const LOADED = { crashMs: [500, 1_600] } as const;

const endsOf = (calls: readonly Call[]) => [...new Set(calls.map(({ end }) => end?.kind))];

interface Scene extends Partial<FleetOptions> {
  readonly crashMs?: readonly [min: number, max: number];
  readonly tasks?: number;
}

async function start({ crashMs = [500, 520], tasks = 10, ...options }: Scene) {
  const fleet = new Fleet({ seed: 1, ...options });
  const innocent = fleet.send({ stepMs: 90_000 }, tasks);
  await fleet.pass(1_000);
  const [min, max] = crashMs;
  const job = { ...NEVER_ENDS, crashMs: () => min + (max - min) * fleet.random() };
  return { fleet, innocent, guilty: fleet.send(job) };
}

test.each<[string, Scene]>([
  ["on one node", {}],
  ["on three loaded nodes", { ...LOADED, nodes: 3 }],
  ["with calls on twelve nodes that fail over", { nodes: 12, movesCalls: true }],
  ["if it crashes before any response", { crashMs: [0, 0] }],
  ["if a proxy turns that into 502", { crashMs: [0, 0], hasProxy: true }],
  ["if it crashes after 30 s", { crashMs: [30_000, 30_100], nodes: 3 }],
  ["among four workers behind a proxy", { workers: 4, hasProxy: true }],
  ["if a loaded worker takes 10 s to start", { ...LOADED, restartMs: 10_000 }],
])("a culprit is named and not paused, and ten others end in 15 minutes: %s", async (_, scene) => {
  const { fleet, innocent, guilty } = await start(scene);

  await fleet.pass(15 * MINUTE);

  expect([endsOf(innocent), endsOf(guilty)]).toEqual([["end"], [undefined]]);
  expect(guilty.map(({ isNamed }) => isNamed)).toEqual([true]);
});

test("a culprit crashes its worker about twice an hour, until its policy pauses it", async () => {
  const { fleet, guilty } = await start({ tasks: 0 });
  await fleet.pass(2 * HOUR);
  const { crashCount } = fleet;

  await fleet.pass(10 * HOUR);
  expect(Math.abs(fleet.crashCount - crashCount - 20)).toBeLessThan(8);
  await fleet.pass(30 * HOUR);

  expect([endsOf(guilty), fleet.crashCount]).toEqual([["pause"], 70]);
});

test("a policy of three attempts holds for the culprit and for the others", async () => {
  const policy = { maxAttempts: 3, onMaxAttempts: "kill" } as const;
  const { fleet, innocent, guilty } = await start({ policy });

  await fleet.pass(5 * MINUTE);

  expect([endsOf(guilty), fleet.crashCount]).toEqual([["fail"], 3]);
  expect(Math.max(...innocent.map(({ runs }) => runs))).toBe(3);
});

test.each([1, 2, 3])("a call runs after its database crashed the worker: seed %i", async (seed) => {
  const fleet = new Fleet({ seed });
  let crashMs: number | undefined = 300;
  const calls = fleet.send({ stepMs: 1_000, crashMs: () => crashMs });
  await fleet.pass(2 * MINUTE);

  crashMs = undefined;
  await fleet.pass(9 * MINUTE);

  expect(endsOf(calls)).toEqual(["end"]);
});

test.each<[string, Partial<FleetOptions>]>([
  ["refused connections", {}],
  ["a proxy's 502", { hasProxy: true }],
  ["a proxy that answers the probes itself", { hasProxy: true, answersProbes: true }],
])("half an hour of %s makes no suspect", async (_, options) => {
  const fleet = new Fleet({ seed: 1, ...options });
  const calls = fleet.send({ stepMs: 5_000 }, 10);
  await fleet.pass(1_000);
  fleet.crash(undefined, 1e9);
  await fleet.pass(30 * MINUTE);

  for (const worker of fleet.workers) worker.isUp = true;
  await fleet.pass(85_000);

  expect([endsOf(calls), calls.some(({ isNamed }) => isNamed)]).toEqual([["end"], false]);
});

test.each([
  [[1_000], 700],
  [[10_000, 20_000], 11_000],
])("after kills at %j, the calls start within %i ms", async (kills, withinMs) => {
  const fleet = new Fleet({ seed: 1 });
  const calls = fleet.send({ stepMs: 30_000 }, 20);
  for (const atMs of kills) fleet.after(atMs, () => fleet.crash());

  await fleet.pass(Math.max(...kills) + withinMs + 30_000);

  expect(endsOf(calls)).toEqual(["end"]);
});
