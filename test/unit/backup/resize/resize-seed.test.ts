import { describe, expect, test } from "vitest";
import { resizeSeed } from "#backup/resize/resize-seed";
import { type InvocationId, invocationIdFromBytes, mintInvocationId } from "#core/model/index";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import { MemoryEngine } from "#engine";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { effectsOf, PARTITION_ID, TestPartition } from "#fixtures/partition";
import {
  bytes,
  END,
  eventRule,
  invoke,
  local,
  output,
  requestId,
  schedule,
  target,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { TABLES } from "#runtime/partition-store/keys";
import { liveStory } from "../../../simulation/stored-data/story.ts";
import { all, optionsFor, PlainCluster } from "./plain-cluster.ts";
import { Workload } from "./workload.ts";

/** The numbers of partitions that a cluster has, one after the other. */
const LIVES = [
  [1, 5],
  [2, 8],
  [6, 1],
  [8, 2],
  [3, 4],
  [5, 3],
  [7, 3, 2],
  [4, 3, 7, 1],
];

describe("work that is under way at the cut", () => {
  test.each(LIVES.map((counts, seed) => ({ counts, seed })))(
    "takes effect once and in order with $counts partitions",
    async ({ counts: [first = 1, ...later], seed }) => {
      const workload = new Workload(seed + 1);
      let cluster = await PlainCluster.empty(first);
      await workload.begin(cluster, 3 + (seed % 4));

      for (const [i, count] of later.entries()) {
        if (i > 0) await workload.goOn(cluster, 1);
        cluster = await cluster.resized(count);
      }
      await workload.finish(cluster);

      const { notes, outOfOrder, statuses, leftovers } = await resultsOf(cluster);
      expect(notes).toEqual(workload.expected.toSorted());
      expect({ outOfOrder, statuses, leftovers }).toEqual({
        outOfOrder: [],
        statuses: Array(20).fill("success"),
        leftovers: [],
      });
    },
  );
});

test("every row of the story survives a split and a merge, except what is not needed or built again", async () => {
  const story = await TestPartition.open();
  const cluster = new PlainCluster([story]);
  await liveStory(story);
  await story.apply({ kind: "truncate-outbox", upTo: story.store.outbox.numbers.outboxSequence });

  const [merged] = (await (await cluster.resized(5)).resized(1)).partitions as [TestPartition];

  const [before, after] = [await rowsOf(story), await rowsOf(merged)];
  const tablesWhere = (isMet: (name: string) => boolean) => Object.keys(TABLES).filter(isMet);
  const differs = (name: string) => `${before[name]}` !== `${after[name]}`;
  const lacks = (name: string) => before[name]?.length !== after[name]?.length;
  const rebuilt = ["objectValues", "objectEntry", "objectQueue"];
  expect({ changed: tablesWhere(differs), gone: tablesWhere(lacks) }).toEqual({
    changed: [
      ...["facts", "invocation", "deduplication", "request", "sinkPage", "ends"],
      ...["change", "changeHead", "streamSender", "objectService", ...rebuilt],
    ],
    gone: ["deduplication", "request", "ends", "streamSender", ...rebuilt],
  });
  await assertPartitionInvariants(merged);
});

test("the new logs begin above every index and term of the old ones", async () => {
  const cluster = await PlainCluster.empty(2);
  const [first, second] = cluster.partitions as [TestPartition, TestPartition];
  await first.applyAt({ timeMs: 1, command: invoke(local("call")) }, 900, 1);
  second.epoch = 7;

  const { partitions } = resizeSeed(await cluster.seed(), optionsFor(3, {}));

  expect(partitions).toMatchObject(Array(3).fill({ index: 901, term: 7 }));
});

test("a schedule moves with its timer, and one that is created again repeats no due time", async () => {
  const cluster = await PlainCluster.empty(2);
  const scheduleId = idFrom(0xc0);
  const next = { dueMs: 5_000, wakeMs: 5_000 };
  const put = { scheduleId, definition: schedule("s"), next, expected: undefined };
  const { store } = cluster.of(scheduleId);
  await cluster.of(scheduleId).apply({ kind: "put-schedule", ...put, requestId: requestId(1) });
  store.schedules.noteDueCall(4_000);
  store.commitRecord(store.appliedIndex + 1);

  const partition = (await cluster.resized(3)).of(scheduleId);

  expect({
    name: await partition.read((state) => state.schedules.get(scheduleId)?.definition.name),
    timers: await (await partition.tables()).timers(undefined, 9),
    calledUpToMs: partition.store.schedules.calledUpToMs(),
  }).toEqual({
    name: "s",
    timers: [{ kind: "schedule", timeMs: 5_000, scheduleId }],
    calledUpToMs: 4_000,
  });
});

test.each([
  ["slots", { kind: "limit", pattern: "*", concurrency: 1 } as const],
  ["tickets", limitRule("*", { concurrency: 1 })],
])("the %s of a tenant that is named like a limit move with its calls", async (_, rule) => {
  let cluster = await PlainCluster.empty(1);
  await cluster.applyEverywhere({ kind: "update-rules", rules: [rule, WAIT_RULE] });
  const to = target({ scope: "model" });
  const idOf = (number: number) => mintInvocationId(to, 0, new Uint8Array(16).fill(number));
  const [first, second] = [idOf(1), idOf(2)];
  for (const id of [first, second]) {
    await cluster
      .of(id)
      .apply(invoke(id, { target: to, flow: { cost: [], scopeLevel: "@model" } }));
  }

  cluster = await cluster.resized(7);

  const home = cluster.of(coordinatorIdOf("@model"));
  const slots = cluster.partitions.map((it) => it.read(({ flow }) => flow.slotsInUse("@model")));
  expect(await Promise.all(slots)).toEqual(cluster.partitions.map((it) => (it === home ? 1 : 0)));
  expect((await home.invocation(second))?.kind).toBe("inboxed");
  const effects = await home.attempt(first, output(), END);
  expect(effectsOf(effects, "invoke")).toMatchObject([{ invocationId: second }]);
});

test("partitions with different rules keep every pause and event, each once", async () => {
  const cluster = await PlainCluster.empty(2);
  const [first, second] = cluster.partitions as [TestPartition, TestPartition];
  const pause = { kind: "pause", path: "#7" } as const;
  await first.apply({ kind: "update-rules", rules: [eventRule(), eventRule({ name: "new" })] });
  await second.apply({ kind: "update-rules", rules: [eventRule(), pause] });

  const [merged] = (await cluster.resized(1)).partitions;

  const outdated = { kind: "pause", path: "#" };
  expect(merged?.store.rules()).toEqual([eventRule(), eventRule({ name: "new" }), pause, outdated]);
});

describe("temporary engines", () => {
  async function prepare() {
    const cluster = await PlainCluster.empty(2);
    await cluster.applyEverywhere({ kind: "check-digest" });
    const events: string[] = [];
    const openScratch = async (name: string) => {
      events.push(`open ${name}`);
      const engine = new MemoryEngine();
      const discard = () => {
        events.push(`discard ${name}`);
        return engine.close();
      };
      return { engine, discard };
    };
    const seen = () => [...events];
    return { seed: await cluster.seed(), openScratch, seen };
  }

  test("are opened with the first image, and removed with the last", async () => {
    const { seed, openScratch, seen } = await prepare();
    const { partitions } = resizeSeed(seed, optionsFor(2, { openScratch }));

    const states = [seen()];
    for (const partition of partitions) states.push(await all(partition.chunks()).then(seen));

    const resized = ["open old", "open new", "discard old"];
    expect(states).toEqual([[], resized, [...resized, "discard new"]]);
  });

  test("are removed when the reader of an image gives up", async () => {
    const { seed, openScratch, seen } = await prepare();
    const [first] = resizeSeed(seed, optionsFor(3, { openScratch })).partitions;

    for await (const _chunk of first?.chunks() ?? []) break;

    expect(seen()).toEqual(["open old", "open new", "discard old", "discard new"]);
  });

  test("are removed when the backup is damaged", async () => {
    const { seed, openScratch, seen } = await prepare();
    const chunks = async function* () {
      yield bytes("no image");
    };
    const damaged = { ...seed, partitions: seed.partitions.map((each) => ({ ...each, chunks })) };

    const restored = PlainCluster.from(resizeSeed(damaged, optionsFor(3, { openScratch })));

    await expect(restored).rejects.toThrow("ends within a block");
    expect(seen()).toEqual(["open old", "discard old"]);
  });
});

function idFrom(firstByte: number): InvocationId {
  return invocationIdFromBytes(Uint8Array.from({ length: 24 }, (_, i) => (i ? 0 : firstByte)));
}

/** Printed rows by the name of their table. */
async function rowsOf(partition: TestPartition): Promise<Partial<Record<string, string[]>>> {
  await partition.flush();
  const start = Uint8Array.of(0, PARTITION_ID, 1);
  const rows = await all(partition.engine.iterate({ start, end: new Uint8Array(0) }));
  const named = Object.entries(TABLES).map(([name, table]) => {
    const own = rows.filter(({ key }) => key[2] === table);
    return [name, own.map(({ key, value }) => Buffer.concat([key, value]).toString("hex"))];
  });
  return Object.fromEntries(named);
}

async function resultsOf(cluster: PlainCluster) {
  const notes: string[] = [];
  const outOfOrder: string[] = [];
  const statuses: string[] = [];
  const leftovers: string[] = [];
  for (const partition of cluster.partitions) {
    await assertPartitionInvariants(partition);
    const tables = await partition.tables();
    for (const { instance, value } of await all(tables.state())) {
      const log = Buffer.from(value).toString().trim().split(" ");
      notes.push(...log.map((note) => `${instance.split("/").at(-1)} ${note}`));
      const bySender = Map.groupBy(log, (note) => note.split(":")[0]).values();
      outOfOrder.push(...[...bySender].filter((own) => `${own}` !== `${own.toSorted()}`).flat());
    }
    for (const [, status] of await all(tables.invocations())) {
      statuses.push(status.kind === "completed" ? status.result.kind : status.kind);
    }
    const rows = await rowsOf(partition);
    const temporary = ["inbox", "timer", "outbox", "slots", "limitWaiter", "sinkPage"];
    leftovers.push(...temporary.filter((name) => rows[name]?.length));
  }
  return { notes: notes.toSorted(), outOfOrder, statuses, leftovers };
}
