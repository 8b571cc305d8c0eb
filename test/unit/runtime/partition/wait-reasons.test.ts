// The reason that Stet gives for a wait is the real one, also with leases and deferred calls.
import { expect, test } from "vitest";
import { formatRfc3339, invocationIdWithUuid } from "#core/model/index";
import { ticketName } from "#core/state-machine/flow-control/limit-tables";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import { waitOf } from "#core/state-machine/index";
import { ASK, DAY_MS, daily, failed, STARTED, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { invoke, local, target } from "#fixtures/partition-commands";
import { readLimitLevelUsage } from "#runtime/partition/limit-usage/level-use";
import { limitInspectors } from "#runtime/partition/limit-usage/limit-queries";
import { readSlotGrants } from "#runtime/partition/limit-usage/slot-holders";

const wait = (world: LimitPartitions, name: string) =>
  world.calls.read((state) => waitOf(state, local(name)));

async function placeOf(world: LimitPartitions, name: string): Promise<unknown> {
  const { reason } = (await wait(world, name)) ?? {};
  if (reason?.kind !== "ticket") return reason;
  const ask = limitInspectors({ nowMs: () => world.nowMs, monotonicMs: () => 0 })["limits.places"];
  const home = { read: world.home.read.bind(world.home) };
  const places = await ask?.(home as never, [ticketName(reason.ticket)]);
  return (places as [string, unknown][])[0]?.[1];
}

async function holdersOf(world: LimitPartitions, level: string): Promise<string[]> {
  const { grants } = await readSlotGrants(world.home, level, { grantsMax: 10, rowsMax: 100 });
  return grants.map(({ invocationId }) => world.nameOf(invocationId)).sort();
}

const midnight = ({ nowMs }: LimitPartitions) => formatRfc3339(nowMs - (nowMs % DAY_MS) + DAY_MS);
const costing = (count: number) => ({ limit: "m", cost: tokens(count) });

test("a slot is a lease, then a placeholder, and the calls behind it wait for the limit", async () => {
  const rules = [limitRule("s", { concurrency: 2 }), limitRule("m", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules);
  const inScope = { target: target({ scope: "s" }) };
  await world.call("blocker", { limit: "m" });
  for (const name of ["a", "b", "c"]) await world.call(name, { limit: "m" }, inScope);

  expect((await wait(world, "a"))?.holds).toMatchObject([
    { path: "s", leaseUntilMs: expect.any(Number) },
  ]);
  expect((await wait(world, "blocker"))?.holds).toMatchObject([{ leaseUntilMs: undefined }]);
  expect(await placeOf(world, "c")).toMatchObject({ path: "s", cause: "concurrency" });
  expect(await holdersOf(world, "s")).toEqual(["a", "b"]);

  await world.pass(3_000);
  await world.call("other", undefined, inScope);
  expect((await wait(world, "a"))?.holds).toEqual([]);
  expect(await placeOf(world, "a")).toMatchObject({ path: "m", cause: "concurrency" });
  expect(await placeOf(world, "c")).toMatchObject({ path: "m", cause: null, held_in: "s" });
  expect(await holdersOf(world, "s")).toEqual(["other"]);
  expect((await readLimitLevelUsage(world.home, "", world.nowMs)).rows).toMatchObject([
    { path: "m", cause: "concurrency", waiting: 2 },
    { path: "s", cause: null, waiting: 1 },
  ]);
});

test("a deferred call waits for the budget, and is not ahead of small calls", async () => {
  const world = await LimitPartitions.open([limitRule("m", { budgets: daily(1_000) })]);
  await world.call("first", costing(100));
  await world.call("large", costing(1_000));
  await world.setRules([limitRule("m", { budgets: daily(1_000), concurrency: 1 })]);
  for (const name of ["small", "second"]) await world.call(name, costing(10));

  expect(await placeOf(world, "large")).toMatchObject({ cause: "budget", position: 1 });
  expect(await placeOf(world, "second")).toMatchObject({ cause: "concurrency", position: 2 });
  expect((await readLimitLevelUsage(world.home, "", world.nowMs)).rows).toMatchObject([
    { cause: "concurrency", resets_at: midnight(world) },
  ]);
  expect(await placeOf(world, "large")).toMatchObject({ resets_at: midnight(world) });
});

test("with less than 1 % left, a call that would fit waits for the budget too", async () => {
  const world = await LimitPartitions.open([limitRule("m", { budgets: daily(1_000) })]);
  await world.call("first", costing(995));
  await world.call("large", costing(6));
  await world.call("small", costing(1));

  const expected_at = midnight(world);
  expect(await placeOf(world, "small")).toMatchObject({ cause: "budget", expected_at });
});

test("the retry of a cancelled call waits for the rate, and not for the spent budget", async () => {
  const rates = [{ unit: "calls", count: 1, periodMs: 60_000 }];
  const world = await LimitPartitions.open([limitRule("m", { budgets: daily(10), rates })]);
  await world.call("a", costing(10));
  await world.attempt("a", STARTED, failed());
  await world.apply({ kind: "cancel-invocation", invocationId: local("a"), requestId: undefined });
  await world.attempt("a", ASK);

  expect(await placeOf(world, "a")).toMatchObject({ cause: "rate" });
});

test("a call of a service that a restore still holds waits for its release", async () => {
  const rules = [limitRule("m", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules);
  await world.setRules(rules, { released: ["Other"] });
  await world.call("a", { limit: "m" });

  expect(await wait(world, "a")).toMatchObject({ reason: { kind: "held" }, holds: [] });
});

test("a call that began before the rule of its scope is among the holders", async () => {
  const world = await LimitPartitions.open([], { isApart: false });
  const id = invocationIdWithUuid(coordinatorIdOf("s"), new Uint8Array(16).fill(1));
  await world.apply(invoke(id, { target: target({ scope: "s" }) }));
  await world.setRules([limitRule("s", { concurrency: 2 })]);
  await world.call("later", undefined, { target: target({ scope: "s" }) });

  expect(await holdersOf(world, "s")).toEqual([id, "later"]);
});
