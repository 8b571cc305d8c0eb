// A leader's timer task runs against a real store, under virtual time.
import { expect, onTestFinished, test, vi } from "vitest";
import type { Command } from "#core/state-machine/index";
import { SWEPT_ALL_MS } from "#core/state-machine/open-sleeps";
import { effectsOf, PARTITION_ID, TestPartition } from "#fixtures/partition";
import { command, END, invoke, local, output, PIN } from "#fixtures/partition-commands";
import { TimerTask } from "#runtime/partition/leadership/tasks/timer-task";
import { PartitionTables } from "#runtime/partition-store/index";
import { stub } from "../../../stub.ts";
import { virtualTime } from "../../../virtual-time.ts";

const LATE_MS = 2 ** 45;
const LONG_MS = 20_000;

async function open() {
  const [partition, time] = [await TestPartition.open(), virtualTime()];
  const world = { format: 8, refusals: 0 };
  const proposed: { readonly count: number; readonly atMs: number }[] = [];
  const apply = async (asked: Command) => {
    if (world.refusals > 0 && world.refusals-- > 0) return false;
    if (asked.kind === "sweep-timers")
      proposed.push({ count: asked.timers.length, atMs: time.nowMs() });
    await partition.apply(asked);
    return true;
  };
  const services = {
    ...{ clock: time, scheduler: time, metrics: {}, format: () => world.format },
    flush: () => partition.flush(),
    tables: () => new PartitionTables(partition.engine, PARTITION_ID),
  };
  const lead = () => {
    const context = { store: partition.store, services, apply, paused: vi.fn(), onError: vi.fn() };
    const task = new TimerTask(stub(context), stub({}));
    onTestFinished(() => task.close());
    task.start();
    return task;
  };
  const timers = async () => (await partition.tables()).timers(undefined, 10_000);
  return { partition, time, world, proposed, lead, timers };
}

async function leaveDead(partition: TestPartition, count: number, fromMs = LATE_MS) {
  const sleeps = Array.from({ length: count }, (_, at) =>
    command({ kind: "sleep", wakeUpTimeMs: fromMs + Math.floor(at / 3), completionId: at + 1 }),
  );
  await partition.apply(invoke(local("ended")));
  await partition.attempt(local("ended"), PIN, ...sleeps, output(), END);
}

async function delay(partition: TestPartition, count: number) {
  for (let at = 0; at < count; at++)
    await partition.apply(invoke(local(`delayed${at}`), { executionTimeMs: LATE_MS }));
}

test("the sweep waits for the upgrade, goes in paced pages, and happens once", async () => {
  const { partition, time, world, proposed, lead, timers } = await open();
  await leaveDead(partition, 700);
  await delay(partition, 1);
  Object.assign(world, { format: 7, refusals: 2 });
  lead();
  await time.pass(LONG_MS);
  expect(proposed).toEqual([]);

  world.format = 8;
  await time.pass(LONG_MS);
  lead();
  await time.pass(LONG_MS);

  expect(await timers()).toMatchObject([{ kind: "start" }]);
  expect(proposed.map(({ count }) => count)).toEqual([0, 7, 64, 256, 256, 117]);
  expect(new Set(proposed.slice(1).map(({ atMs }) => atMs)).size).toBe(5);
});

test("the next leader continues where the sweep stands, among timers of one time", async () => {
  const { partition, time, proposed, lead, timers } = await open();
  await partition.apply(invoke(local("early")));
  const sleep = command({ kind: "sleep", wakeUpTimeMs: LATE_MS - 1, completionId: 1 });
  await partition.attempt(local("early"), PIN, sleep);
  await leaveDead(partition, 50);
  const first = lead();
  await time.pass(100);
  first.close();
  await time.pass(LONG_MS);
  expect(await timers()).toHaveLength(44);

  lead();
  await time.pass(LONG_MS);

  expect(await timers()).toMatchObject([{ invocationId: local("early") }]);
  expect(proposed.map(({ count }) => count)).toEqual([0, 8, 8, 35]);
});

test("a page that ends with the latest possible time does not end the sweep", async () => {
  const { partition, time, lead } = await open();
  await delay(partition, 6);
  await leaveDead(partition, 3, SWEPT_ALL_MS);

  lead();
  await time.pass(100);

  expect(partition.store.timers.sweptToMs()).toBe(SWEPT_ALL_MS - 1);
});

test("a partition writes nothing until its first sleep, which the sweep then finds", async () => {
  const { partition, time, proposed, lead, timers } = await open();
  await delay(partition, 1);
  const task = lead();
  await time.pass(LONG_MS);
  expect(proposed).toEqual([]);

  await leaveDead(partition, 1);
  for (const effect of effectsOf(partition.records.at(-1)?.effects ?? [], "set-timer"))
    task.onEffect(effect);
  await time.pass(LONG_MS);

  expect(await timers()).toMatchObject([{ kind: "start" }]);
});

test("a sleep behind a whole window of other timers is swept", async () => {
  const { partition, time, lead, timers } = await open();
  await delay(partition, 4_096);
  await leaveDead(partition, 1, LATE_MS + 1);

  lead();
  await time.pass(LONG_MS);

  expect((await timers()).length).toBe(4_096);
});
