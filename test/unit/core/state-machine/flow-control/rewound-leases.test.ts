// Method: records are applied directly to the partition of the calls and to that of the limits.
import { expect, test } from "vitest";
import { isLeaseInFuture } from "#core/state-machine/flow-control/leases";
import { DAY_MS } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { local, target } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

/** The first lease with all of its jitter. */
const LEASE_MS = 2_550;

test("a lease that has begun under a clock in the future starts anew", async () => {
  const rules = [limitRule("s", { concurrency: 2 }), limitRule("model", { concurrency: 1 })];
  const world = await LimitPartitions.open(rules);
  const { nowMs } = world;
  const inScope = { target: target({ scope: "s" }) };
  await world.pass(DAY_MS);
  await world.call("blocker", { limit: "model" });
  for (const name of ["a", "b"]) await world.call(name, { limit: "model" }, inScope);
  await world.call("buy", undefined, inScope);
  [world.home.nowMs, world.calls.nowMs] = [nowMs, nowMs];
  await world.pass(LEASE_MS);
  expect(world.started).toEqual(["blocker"]);

  await world.apply({ kind: "rewind-times", leases: [local("a"), local("b"), local("gone")] });
  await world.pass(LEASE_MS);
  expect(world.started).toEqual(["blocker", "buy"]);
});

test.each([
  [undefined, 4_000],
  [3, 32_000],
  [21, 4_000 * 2 ** 20],
])("after %s lost leases, one is of the future beyond a minute and %i ms", (lostLeases, ms) => {
  const isAhead = (leaseUntilMs?: number) => isLeaseInFuture(stub({ lostLeases, leaseUntilMs }), 0);

  expect([undefined, 60_000 + ms, 60_001 + ms].map(isAhead)).toEqual([false, false, true]);
});

test("jitter only lengthens a lease", async () => {
  const world = await LimitPartitions.open([limitRule("*", { concurrency: 1 })]);
  await world.call("blocker", { limit: "model" });
  await world.call("a", { limit: "model" }, { target: target({ scope: "s" }) });

  const claims = await world.calls.read(({ limits }) => limits.claims.get(local("a")));

  expect(claims?.leaseUntilMs).toBeGreaterThan(world.nowMs + 2_000);
});
