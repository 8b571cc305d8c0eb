import { expect, test } from "vitest";
import type { Command } from "#core/state-machine/index";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { effectsOf, TestPartition } from "#fixtures/partition";
import { END, invoke, local, objectTarget, output, PIN } from "#fixtures/partition-commands";
import { prefetchRowsForCommands } from "#runtime/partition/read-ahead";

const KEYS = Array.from({ length: 20 }, (_, index) => `k${index}`);

/** A partition with nothing in memory, and the records that end the first call of each key. */
async function openWithQueues() {
  const before = await TestPartition.open();
  const ends: Command[] = [];
  for (const key of KEYS) {
    const target = objectTarget(key);
    const invocationId = local(`${key} first`);
    await before.apply(invoke(invocationId, { target }));
    const token = before.store.appliedIndex;
    await before.apply(invoke(local(`${key} second`), { target }));
    ends.push({ kind: "attempt-event", invocationId, token, events: [PIN, output(), END] });
  }
  await before.flush();
  return { partition: await before.crash(), ends };
}

test("calls that end pass their keys on without a further read", async () => {
  const { partition, ends } = await openWithQueues();

  await prefetchRowsForCommands(ends, partition.store);
  for (const end of ends) await partition.apply(end);

  expect(partition.misses).toBe(0);
  for (const key of KEYS) expect(await partition.status(local(`${key} second`))).toBe("invoked");
});

test("a coordinator applies the reports of many tickets without a further read", async () => {
  const world = await LimitPartitions.open([limitRule("model", { concurrency: 100 })]);
  for (const key of KEYS) await world.call(key, { limit: "model" });
  await world.home.flush();
  world.isCutOff = true;
  for (const key of KEYS) await world.attempt(key, PIN, output(), END);
  const items = effectsOf(world.effects, "enqueue-outbox").slice(KEYS.length);
  const delivery = { kind: "deliver", producer: 1, items } as const;
  const home = await world.home.crash();
  expect(home.store.flow.slotsInUse("model")).toBe(KEYS.length);

  await prefetchRowsForCommands([delivery], home.store);
  await home.apply(delivery);

  expect([home.misses, home.store.flow.slotsInUse("model")]).toEqual([0, 0]);
});

test("reading ahead changes no result, also for calls that have ended or are unknown", async () => {
  const [ahead, plain] = [await openWithQueues(), await openWithQueues()];
  const stray: Command = {
    kind: "attempt-event",
    invocationId: local("x"),
    token: 1,
    events: [END],
  };
  const commands = [...ahead.ends, stray, ...ahead.ends];

  for (const [index, command] of commands.entries()) {
    await prefetchRowsForCommands(commands.slice(index), ahead.partition.store);
    await ahead.partition.apply(command);
    await plain.partition.apply(command);
  }

  expect(await ahead.partition.dump()).toEqual(await plain.partition.dump());
});
