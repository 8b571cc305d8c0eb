// The timers of sleeps end with their invocation, and a sweep visits those of earlier versions.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { mergePartitionMetadata } from "#backup/resize/merge-metadata";
import type { InvocationId } from "#core/model/index";
import type { SleepTimer } from "#core/state-machine/command";
import type { Effect } from "#core/state-machine/index";
import { takesNotifications } from "#core/state-machine/notifications";
import { SLEEPS_MAX } from "#core/state-machine/open-sleeps";
import { entryOf, imported, importRows, SUSPENDED } from "#fixtures/imported-rows";
import { CRAMPED, effectsOf, PARTITION_ID, START_MS, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  KEPT,
  local,
  NOT_KEPT,
  output,
  PIN,
  run,
  suspend,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { actionsArbitrary, Scenario } from "#fixtures/partition-scenario";
import { prefixEnd, TABLES, tablePrefix } from "#runtime/partition-store/keys";
import { INITIAL_METADATA } from "#runtime/partition-store/metadata/partition-metadata";
import { all, PlainCluster } from "../../backup/resize/plain-cluster.ts";

const id = local("sleeper");
const LATE_MS = START_MS + 30 * 86_400_000;
const operation = { invocationId: id, requestId: undefined };
const KILL = { kind: "kill-invocation", ...operation } as const;
const RERUN = {
  kind: "restart-invocation",
  ...operation,
  newInvocationId: id,
  from: 0,
  pinChange: { kind: "keep" },
  retention: KEPT,
} as const;

function sleep(completionId: number, wakeUpTimeMs = LATE_MS) {
  return command({ kind: "sleep", wakeUpTimeMs, completionId });
}

function sleeps(count: number) {
  return Array.from({ length: count }, (_, at) => sleep(at + 1));
}

async function timersOf(partition: TestPartition): Promise<SleepTimer[]> {
  const timers = await (await partition.tables()).timers(undefined, 10_000);
  return timers.filter((timer) => timer.kind === "sleep");
}

async function countPages(partition: TestPartition): Promise<number> {
  await partition.flush();
  const start = tablePrefix(PARTITION_ID, TABLES.sleepPage);
  return (await all(partition.engine.iterate({ start, end: prefixEnd(start) }))).length;
}

async function sweep(partition: TestPartition, timers?: readonly SleepTimer[]): Promise<void> {
  timers ??= await timersOf(partition);
  await partition.apply({ kind: "sweep-timers", timers, upToMs: 0 });
}

async function openListing(): Promise<TestPartition> {
  const partition = await TestPartition.open(CRAMPED);
  await sweep(partition);
  return partition;
}

async function journalOf(partition: TestPartition, of: InvocationId = id) {
  const status = await partition.invocation(of);
  return status !== undefined && "journal" in status ? status.journal : undefined;
}

/** Delivers what the partition sends itself, and returns the timers left after each record. */
async function deliverAll(partition: TestPartition, effects: readonly Effect[]): Promise<number[]> {
  const left = [(await timersOf(partition)).length];
  for (let items = effectsOf(effects, "enqueue-outbox"); items.length > 0;) {
    const next = await partition.apply({ kind: "deliver", producer: PARTITION_ID, items });
    left.push((await timersOf(partition)).length);
    items = effectsOf(next, "enqueue-outbox");
  }
  return left;
}

describe("the timer of a sleep", () => {
  const failure = { code: 409, message: "cancelled", metadata: undefined, stacktrace: undefined };

  test.each([
    ["succeeds", KEPT, [output(), END]],
    ["succeeds, and keeps nothing", NOT_KEPT, [output(), END]],
    ["fails", KEPT, [{ kind: "fail", failure }]],
  ] as const)("goes when its call %s", async (_, retention, events) => {
    const partition = await openListing();
    await partition.apply(invoke(id, { retention }));
    await partition.attempt(id, PIN, sleep(1), sleep(2, Number.MAX_SAFE_INTEGER));
    expect(await timersOf(partition)).toHaveLength(2);

    const effects = await partition.attempt(id, sleep(3), ...events);

    expect(await deliverAll(partition, effects)).toEqual([0]);
  });

  test("stays in a partition that has not begun its sweep, as in earlier versions", async () => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, sleep(1));
    expect((await journalOf(partition))?.sleeps).toBeUndefined();

    await partition.apply(KILL);

    expect(await timersOf(partition)).toHaveLength(1);
  });

  test("leaves the list when it fires, unlike a later one with its completion id", async () => {
    const partition = await openListing();
    await partition.apply(invoke(id));
    const soonMs = START_MS + 5;
    await partition.attempt(id, PIN, sleep(1, soonMs), sleep(1), sleep(1), sleep(2, soonMs));
    const [first, second] = (await timersOf(partition)) as [SleepTimer, SleepTimer];
    partition.nowMs = soonMs;

    await partition.apply({ kind: "fire-timers", timers: [first] });

    expect((await journalOf(partition))?.sleeps).toEqual([
      { timeMs: LATE_MS, completionId: 1 },
      { timeMs: soonMs, completionId: second.completionId },
    ]);
  });

  test("goes with an imported call", async () => {
    const partition = await openListing();
    const entries = { kind: "entries", id, scope: undefined, from: 1 } as const;
    await partition.apply(
      importRows(
        imported(id, SUSPENDED),
        { kind: "sleep", id, completionId: 1, timeMs: LATE_MS },
        { ...entries, entries: [entryOf(run(4))] },
      ),
    );
    expect(await timersOf(partition)).toHaveLength(1);

    await partition.apply(KILL);

    expect(await timersOf(partition)).toEqual([]);
  });
});

describe("many open sleeps", () => {
  test.each([
    [SLEEPS_MAX, [0]],
    [SLEEPS_MAX + 1, [SLEEPS_MAX, 0]],
    [3 * SLEEPS_MAX + 5, [3 * SLEEPS_MAX, 2 * SLEEPS_MAX, SLEEPS_MAX, 0]],
  ])("go a page per record: of %i, %j are left", async (count, left) => {
    const partition = await openListing();
    await partition.apply(invoke(id, { retention: NOT_KEPT }));
    await partition.attempt(id, PIN, ...sleeps(count), suspend(1));
    expect(await countPages(partition)).toBe(left.length - 1);

    const restarted = await partition.crash(CRAMPED);

    expect(await deliverAll(restarted, await restarted.apply(KILL))).toEqual(left);
    expect(await countPages(restarted)).toBe(0);
  });

  test("of a failed run go, while those of its rerun under the same id stay", async () => {
    const partition = await openListing();
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, ...sleeps(SLEEPS_MAX + 1));
    const effects = await partition.apply(KILL);
    await partition.apply(RERUN);
    await partition.attempt(id, PIN, ...sleeps(SLEEPS_MAX + 2));

    await deliverAll(partition, effects);

    const incarnation = await partition.incarnation(id);
    expect(await timersOf(partition)).toMatchObject(Array(SLEEPS_MAX + 2).fill({ incarnation }));
    expect(await deliverAll(partition, await partition.apply(KILL))).toEqual([SLEEPS_MAX, 0]);
  });

  test("move with their call in a resize", async () => {
    const cluster = await PlainCluster.empty(1);
    await sweep(cluster.of(id));
    await cluster.of(id).apply(invoke(id));
    await cluster.of(id).attempt(id, PIN, ...sleeps(SLEEPS_MAX + 1));

    const partition = (await cluster.resized(5)).of(id);

    expect(await deliverAll(partition, await partition.apply(KILL))).toEqual([SLEEPS_MAX, 0]);
  });
});

describe("a sweep", () => {
  test("removes the timers of ended, purged and replaced runs, and lists the others", async () => {
    const partition = await TestPartition.open(CRAMPED);
    for (const [name, retention] of [
      ["ended", KEPT],
      ["purged", NOT_KEPT],
    ] as const) {
      await partition.apply(invoke(local(name), { retention }));
      await partition.attempt(local(name), PIN, sleep(1), output(), END);
    }
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, sleep(1));
    await partition.apply(KILL);
    await partition.apply(RERUN);
    const [live] = effectsOf(await partition.attempt(id, PIN, sleep(1), suspend(1)), "set-timer");
    expect(await timersOf(partition)).toHaveLength(4);

    await sweep(partition);
    await sweep(partition);

    expect(await timersOf(partition)).toEqual([live?.timer]);
    expect((await journalOf(partition))?.sleeps).toEqual([{ timeMs: LATE_MS, completionId: 1 }]);
    await partition.apply(KILL);
    expect(await timersOf(partition)).toEqual([]);
    await assertPartitionInvariants(partition);
  });

  test("keeps a timer that names no run, while an invocation has its id", async () => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(id));
    const timer = { kind: "sleep", timeMs: LATE_MS, invocationId: id } as const;
    partition.store.timers.add({ ...timer, completionId: 1, incarnation: 0 });
    partition.store.commitRecord(partition.store.appliedIndex + 1);

    await sweep(partition);

    expect(await timersOf(partition)).toHaveLength(1);
    expect((await journalOf(partition))?.sleeps).toBeUndefined();
  });

  test("never goes back, as by the late record of an earlier leader", async () => {
    const partition = await TestPartition.open();
    await partition.apply({ kind: "sweep-timers", timers: [], upToMs: 9 });

    await sweep(partition);
    await partition.flush();

    expect((await partition.crash()).store.timers.sweptToMs()).toBe(9);
  });

  test.each([
    [[9, 5], 5],
    [[9, undefined], undefined],
  ])("that has reached %j continues from %s after a merge", (reached, from) => {
    const sources = reached.map((timersSweptToMs) => ({ ...INITIAL_METADATA, timersSweptToMs }));

    expect(mergePartitionMetadata(sources, INITIAL_METADATA).timersSweptToMs).toBe(from);
  });

  test("at any moment of a random life leaves just the timers of running calls", async () => {
    let removed = 0;
    const property = fc.asyncProperty(actionsArbitrary, fc.nat(), async (actions, moment) => {
      const [plain, swept] = [await TestPartition.open(), await TestPartition.open()];
      for (const partition of [plain, swept]) {
        const scenario = new Scenario(partition);
        for (const [at, action] of actions.entries()) {
          if (at === moment % actions.length && partition === swept) await sweep(partition);
          else if (at === moment % actions.length) await partition.apply({ kind: "check-digest" });
          await scenario.play(action);
        }
      }
      const [before, live] = [await timersOf(plain), [] as SleepTimer[]];
      for (const timer of before) {
        const status = await plain.invocation(timer.invocationId);
        const isOwn = status?.metadata.incarnation === timer.incarnation;
        if (isOwn && takesNotifications(status)) live.push(timer);
      }
      expect(await timersOf(swept)).toEqual(live);
      removed += before.length - live.length;
    });

    await fc.assert(property, { numRuns: 40, seed: 96 });

    expect(removed).toBeGreaterThan(0);
  });
});
