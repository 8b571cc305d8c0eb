// Method: records are applied directly to the partition of the calls and to the coordinator.
import { expect, test } from "vitest";
import {
  decodeNotification,
  type Failure,
  type InvocationRequest,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { acquire, DAY_MS, daily, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { repliesOf } from "#fixtures/partition";
import { local, target } from "#fixtures/partition-commands";

const limitScopes = { shared: ["model", "mail"], scoped: ["model"] };
const handler = { kind: "service", invocationId: local("parent"), target: target({}) } as const;

/** Opens partitions in which a first call has left 40 of the 100 tokens of a level. */
async function spend(level: string, isFormat5 = false) {
  const rules = [limitRule(level, { budgets: daily(100), refusesWhenSpent: true })];
  const world = await LimitPartitions.open(rules, { isFormat5 });
  await world.setRules(rules, { limitScopes });
  await world.call("first", { limit: level, cost: tokens(60) });
  return world;
}

async function refusalOf(world: LimitPartitions, limit: string, call: Partial<InvocationRequest>) {
  const [reply] = repliesOf(await world.call("second", { limit, cost: tokens(50) }, call));
  return (reply as { result: { failure: Failure } }).result.failure;
}

const budgetOf = ({ metadata = [] }: Failure) => JSON.parse(new Map(metadata).get("budget") ?? "0");
const inScope = (scope: string) => ({ target: target({ scope }) });

test.each<[string, string, Partial<InvocationRequest>, number | undefined]>([
  ["its own level", "model/acme", inScope("acme"), 40],
  ["its own scope", "acme", inScope("acme"), 40],
  ["a shared level", "model", inScope("acme"), undefined],
  ["a shared level with the name of its scope", "mail", inScope("mail"), undefined],
  ["a level that is named like its scope by chance", "mail/acme", inScope("acme"), undefined],
  ["another tenant's level", "model/beta", inScope("acme"), undefined],
  ["a level, if it has no scope", "model/acme", {}, undefined],
  ["a shared level, if it is a handler", "model", { invokedBy: handler }, 40],
])("what a refused caller learns about %s", async (_, level, call, left) => {
  const world = await spend(level);
  const resets_at = new Date(world.nowMs - (world.nowMs % DAY_MS) + DAY_MS).toISOString();

  const failure = await refusalOf(world, level, call);

  const budget = { level, unit: "tokens", amount: 100, left, per: "day", resets_at };
  expect([failure.code, budgetOf(failure)]).toEqual([429, budget]);
  const rest = left === undefined ? "It" : "It has 40 left, and";
  expect(failure.message).toContain(`100 tokens per day. ${rest} resets at ${resets_at}`);
});

test("a refused permit tells its handler what a shared level has left", async () => {
  const world = await spend("model");
  await world.call("agent", undefined, inScope("acme"));
  await world.attempt("agent", acquire(1, "model/acme", 50));

  const entries = await world.calls.entries(local("agent"));
  const answer = entries.find(({ type }) => type === NOTIFICATION_TYPES.call);
  const { result } = decodeNotification(answer?.body ?? new Uint8Array());
  expect(result.kind === "failure" && budgetOf(result.failure)).toMatchObject({ left: 40 });
});

test("format 5 stores the refusal that it always has", async () => {
  const failure = await refusalOf(await spend("model", true), "model", { invokedBy: handler });

  expect(failure.message).toMatch(/100 tokens per day$/);
  expect(failure.metadata?.map(([name]) => name)).toEqual(["retry-after"]);
});
