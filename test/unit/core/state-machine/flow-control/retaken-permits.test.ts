// Method: records are applied directly. A paused or failed call takes its permits again.
import { expect, test } from "vitest";
import { ASK, acquire, failed, STARTED } from "#fixtures/limit-events";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import { effectsOf } from "#fixtures/partition";
import { END, local, output, suspend } from "#fixtures/partition-commands";

const slots = (world: LimitPartitions, path: string) =>
  world.home.read(({ flow }) => flow.slotsInUse(path));
const end = (world: LimitPartitions, name: string) => world.attempt(name, STARTED, output(), END);

async function pauseWith(world: LimitPartitions, name: string, paths: readonly string[]) {
  for (const [at, path] of paths.entries()) await world.attempt(name, acquire(at + 1, path));
  await world.attempt(name, STARTED, { kind: "pause", cause: undefined });
}

function resume(world: LimitPartitions, name: string) {
  const operation = { invocationId: local(name), requestId: undefined };
  return world.apply({ kind: "resume-invocation", ...operation, pinChange: { kind: "keep" } });
}

test.each([
  ["one path", ["m", "m", "m", "m"], ["m", "m", "m", "m"]],
  ["keys that take turns", ["m/a", "m/a", "m/a", "m/a"], ["m/b", "m/b", "m/b", "m/b"]],
  ["mixed keys", ["m/a", "m/b", "m/a", "m/b"], ["m/b", "m/a", "m/b", "m/a"]],
])("two calls that each need all slots of a limit both start: %s", async (_name, ofA, ofB) => {
  const world = await LimitPartitions.open([limitRule("m", { concurrency: 4 })]);
  for (const [name, paths] of Object.entries({ a: ofA, b: ofB })) {
    await world.call(name, undefined);
    await pauseWith(world, name, paths);
  }
  const others = ["w", "x", "y", "z"];
  for (const name of others) await world.call(name, { limit: "m", cost: [] });
  for (const name of ["a", "b"]) await resume(world, name);
  for (const name of others) await end(world, name);

  for (let second = 0; second < 10; second++) {
    await world.pass(1_000);
    expect(await slots(world, "m")).toBeLessThanOrEqual(4);
    for (const name of ["a", "b"]) {
      if ((await world.calls.status(local(name))) === "invoked") await end(world, name);
    }
  }
  expect(await world.leftRows()).toEqual([]);
});

test("a short max_wait of a granted permit does not count when it is taken again", async () => {
  const rules = ["m", "n"].map((path) => limitRule(path, { concurrency: 1 }));
  const world = await LimitPartitions.open(rules);
  await world.call("a", undefined);
  await world.attempt("a", acquire(1, "m", 0, 500), acquire(2, "n"));
  await pauseWith(world, "a", []);
  await world.call("on n", { limit: "n", cost: [] });
  await resume(world, "a");
  await world.call("on m", { limit: "m", cost: [] });
  await world.pass(3_000);
  await end(world, "on n");
  await world.calls.flush();

  await end(world, "on m");
  expect(await world.calls.status(local("a"))).toBe("invoked");
});

test("a request that is still open gives a retry no slot beyond the limit", async () => {
  const rates = [{ unit: "calls", count: 1, periodMs: 3_000 }];
  const rules = [limitRule("m", { concurrency: 2 }), limitRule("n", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules);
  await world.call("a", { limit: "n", cost: [] });
  for (const number of [1, 2, 3]) await world.attempt("a", acquire(number, "m"));
  await world.setRules(rules.with(1, limitRule("n", { concurrency: 1, rates })));
  for (const _ of [1, 2]) await world.attempt("a", STARTED, failed(), ASK);

  await world.pass(10_000);

  const claims = await world.calls.read(({ limits }) => limits.claims.get(local("a")));
  expect([claims?.awaited, await slots(world, "m")]).toEqual([undefined, 2]);
});

test("permits wait for an upper level, though they take no slot where their call keeps one", async () => {
  const kept = limitRule("m/a", { concurrency: 1, holdsUntilEnd: true });
  const world = await LimitPartitions.open([limitRule("m", { concurrency: 4 }), kept]);
  await world.call("a", { limit: "m/a", cost: [] });
  await pauseWith(world, "a", ["m/a", "m/a", "m/a"]);
  for (const name of ["x", "y", "z"]) await world.call(name, { limit: "m/b", cost: [] });

  await resume(world, "a");

  expect(await slots(world, "m")).toBe(4);
});

test("a permit that an attempt may have used counts, though the next attempt never starts", async () => {
  const rates = [{ unit: "calls", count: 2, periodMs: 10_000, burst: 2 }];
  const world = await LimitPartitions.open([limitRule("m", { rates })]);
  await world.call("a", undefined);
  await world.attempt("a", acquire(1, "m"));
  await world.attempt("a", suspend(1));
  await world.attempt("a", failed({ neverStarted: true }));

  for (const name of ["b", "c"]) await world.call(name, { limit: "m", cost: [] });
  await world.pass(9_000);
  expect(await world.calls.status(local("c"))).toBe("inboxed");
});

/** Two calls take the only slots of `m` with permits, and a third call waits for one. */
async function openWithHolders(freesOnBackOff: true | undefined, isFormat5 = false) {
  const world = await LimitPartitions.open([limitRule("m", { concurrency: 2 })], { isFormat5 });
  const request = { kind: "acquire", limit: "m", cost: [], priority: undefined } as const;
  for (const name of ["a", "b"]) {
    await world.call(name, undefined);
    await world.attempt(name, permitCall({ ...request, freesOnBackOff }, 1));
  }
  await world.call("healthy", { limit: "m", cost: [] });
  return world;
}

test("a permit frees its slot for a long back-off, and the retry waits for it again", async () => {
  const world = await openWithHolders(true);
  await world.attempt("a", STARTED, failed({ freesSlots: true }));
  expect(await world.calls.status(local("healthy"))).toBe("invoked");

  expect(effectsOf(await world.attempt("a", ASK), "limits-granted")).toEqual([]);
  const granted = effectsOf(await end(world, "healthy"), "limits-granted");
  expect(granted.map(({ invocationId }) => world.nameOf(invocationId))).toEqual(["a"]);
  expect(await slots(world, "m")).toBe(2);

  await world.attempt("a", STARTED, failed({ freesSlots: true }));
  expect(await slots(world, "m")).toBe(1);
  for (const name of ["a", "b"]) await end(world, name);
  expect(await world.leftRows()).toEqual([]);
});

test.each([
  ["without the option", undefined, true, false],
  ["for a short back-off", true, false, false],
  ["in format 5", true, true, true],
] as const)("a permit keeps its slot %s", async (_name, option, freesSlots, isFormat5) => {
  const world = await openWithHolders(option, isFormat5);

  await world.attempt("a", STARTED, failed({ freesSlots }), ASK);

  expect(await world.calls.status(local("healthy"))).toBe("inboxed");
});
