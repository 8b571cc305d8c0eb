import { expect, test } from "vitest";
import { endProvidersDelay } from "#core/state-machine/commands/cancel-invocation";
import { LimitPartitions, limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { effectsOf, START_MS, TestPartition } from "#fixtures/partition";
import { invoke, local, PIN, queuedFailure } from "#fixtures/partition-commands";
import { ID, NOW_MS, oneCall } from "../flow-control/one-call.ts";

test.each([
  ["ends a provider's delay", true, 1, 1, undefined],
  ["is noted for an attempt that is due", true, 0, 0, true],
  ["leaves the delay of format 6 alone", false, 1, 0, undefined],
])("a cancellation %s", async (_, isolatesFailures, leftMs, starts, isNewlyCancelled) => {
  const partition = await TestPartition.open();
  await partition.apply({ kind: "update-rules", rules: [{ ...WAIT_RULE, isolatesFailures }] });
  await partition.apply(invoke(ID));
  await partition.attempt(ID, PIN, queuedFailure(START_MS + leftMs));

  const effects = await partition.apply({
    kind: "cancel-invocation",
    invocationId: ID,
    requestId: undefined,
  });

  expect(effectsOf(effects, "invoke")).toHaveLength(starts);
  expect(await partition.invocation(ID)).toMatchObject({ isNewlyCancelled });
});

test.each([
  [{ rejectionCount: 1, dueAtMs: NOW_MS + 1 }, 1],
  [{ rejectionCount: 0, dueAtMs: NOW_MS + 1 }, 0],
  [{ rejectionCount: 1, dueAtMs: NOW_MS }, 0],
  [undefined, 0],
])("only a delay that a provider has asked for ends early (%j)", (retry, count) => {
  const { turn } = oneCall({ status: { retry } });

  for (const id of [local("gone"), ID]) endProvidersDelay(turn, id);

  expect(turn.effects).toHaveLength(count);
});

test("a provider's delay stays without a cancellation", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ID));

  expect(await partition.attempt(ID, queuedFailure(START_MS + 1))).toEqual([]);
});

test("a cancellation is not noted on a call that waits for a slot to resume", async () => {
  const world = await LimitPartitions.open([]);
  await world.setRules([limitRule("m", { concurrency: 1 })], { isolatesFailures: true });
  const call = { invocationId: local("a"), requestId: undefined };
  await world.call("a", { limit: "m" });
  await world.attempt("a", PIN, { kind: "pause", cause: undefined });
  await world.call("holder", { limit: "m" });

  await world.apply({ kind: "cancel-invocation", ...call });

  const status = await world.calls.invocation(call.invocationId);
  expect(status?.kind).toBe("inboxed");
  expect(status).not.toHaveProperty("isNewlyCancelled", true);
});
