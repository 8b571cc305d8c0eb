// The records of one source reach the home of their group in any order, and join it in theirs.
import { expect, test } from "vitest";
import type { FlowMetadataTexts } from "#core/model/flow/flow-metadata";
import { GROUP_CALLS_MAX } from "#core/model/index";
import { withGroupFields } from "#core/state-machine/index";
import { groupedCall } from "#fixtures/grouped-calls";
import type { TestPartition } from "#fixtures/partition";
import { SimRandom } from "../../../simulation/sim-random.ts";
import { GroupCluster, idOf } from "./group-cluster.ts";

const BATCH = { batch: "max=4, max-wait=1s" };
const MINUTE_MS = 60_000;

/** Record n follows record n - 1, and its input is the list `[n]`. */
function recordOf(offset: number, texts: FlowMetadataTexts = BATCH, source = "s") {
  const flow = { cost: [], refusable: "on-arrival" } as const;
  const call = groupedCall(idOf(`${source}${offset}`), texts, `[${offset}]`, { flow });
  const previous = offset > 1 ? offset - 1 : undefined;
  return withGroupFields(call, { position: { source, offset, sentMs: 1, chainMs: 1, previous } });
}

async function submit(
  cluster: GroupCluster,
  offsets: readonly number[],
  texts?: FlowMetadataTexts,
) {
  for (const offset of offsets) await cluster.submit(recordOf(offset, texts));
  await cluster.settle();
}

async function expectNothingLeft(cluster: GroupCluster): Promise<void> {
  await cluster.finishAll();
  await cluster.advance(MINUTE_MS);
  expect(await cluster.leftovers()).toEqual([]);
}

test.for([
  [BATCH, ["[1,2,3,4]", "[5,6,7,8]", "[9]"]],
  [{ debounce: "quiet=1s" }, ["[9]"]],
  [{ singleton: "join" }, ["[1]"]],
] as const)("with %j, shuffled and repeated records run as %j", async ([texts, inputs]) => {
  for (let seed = 0; seed < 8; seed++) {
    const [cluster, random] = [await GroupCluster.start(), new SimRandom(seed)];
    const offsets = [1, 2, 3, 4, 5, 6, 7, 8, 9, random.between(1, 9)];
    while (offsets.length > 0) {
      const [offset = 0] = offsets.splice(random.nextBelow(offsets.length), 1);
      await cluster.submit(recordOf(offset, texts));
      await cluster.deliver(random.nextBelow(3), 1, random.oneIn(2));
    }
    await cluster.settle();
    await cluster.advance(1_000);

    expect(await cluster.inputs(), `seed ${seed}`).toEqual(inputs);
    await expectNothingLeft(cluster);
  }
});

test("a record that comes again much later lets the next one join at once", async () => {
  const cluster = await GroupCluster.start();
  await submit(cluster, [1]);
  await cluster.advance(MINUTE_MS);

  await submit(cluster, [2, 1]);
  await cluster.advance(1_000);

  expect(await cluster.inputs()).toEqual(["[1]", "[2]"]);
});

test("a record that never comes holds back its source for a minute, and no other", async () => {
  const cluster = await GroupCluster.start();
  await submit(cluster, [4, 3]);
  await cluster.submit(recordOf(1, BATCH, "other"));
  await cluster.settle();
  await cluster.advance(MINUTE_MS - 1);
  expect(await cluster.inputs()).toEqual(["[1]"]);

  await cluster.advance(1);
  await submit(cluster, [5]);
  await cluster.advance(1_000);

  expect(await cluster.inputs()).toEqual(["[1]", "[3,4,5]"]);
  await expectNothingLeft(cluster);
});

/** The record as a sender hands it over that has connected again, and began with `first`. */
function inNewChain(
  offset: number,
  first: number,
  texts: FlowMetadataTexts,
  name = `again${offset}`,
) {
  const previous = offset > first ? offset - 1 : undefined;
  const position = { source: "s", offset, sentMs: 2, chainMs: 2, previous };
  return withGroupFields({ ...recordOf(offset, texts), id: idOf(name) }, { position });
}

test.for([{ debounce: "quiet=1s" }, { singleton: "next" }, { singleton: "replace" }])(
  "with %j, a record that a later connection has overtaken does not run last",
  async (texts) => {
    const cluster = await GroupCluster.start();
    await cluster.submit(inNewChain(2, 2, texts));
    await cluster.settle();

    await submit(cluster, [1], texts);
    await cluster.advance(1_000);

    expect([await cluster.inputs(), cluster.answerOf("s1")]).toEqual([["[2]"], "409 canceled"]);
    await expectNothingLeft(cluster);
  },
);

test("a producer that begins again at a low offset has its order, and its newest input", async () => {
  const [cluster, texts] = [await GroupCluster.start(), { debounce: "quiet=1s" }];
  await submit(cluster, [1, 2, 3, 4], texts);

  for (const offset of [2, 1]) {
    await cluster.submit(inNewChain(offset, 1, texts));
    await cluster.settle();
  }
  await cluster.advance(1_000);

  expect(await cluster.inputs()).toEqual(["[2]"]);
});

test("of two producers with one name, the one with lower offsets may have the last word", async () => {
  const [cluster, texts] = [await GroupCluster.start(), { debounce: "quiet=1s" }];
  await cluster.submit(inNewChain(900, 900, texts));
  await cluster.settle();

  const position = { source: "s", offset: 2, sentMs: 3, chainMs: 1, previous: 1 };
  await cluster.submit(withGroupFields(recordOf(2, texts), { position }));
  await cluster.settle();
  await cluster.advance(1_000);

  expect(await cluster.inputs()).toEqual(["[2]"]);
});

test("the record that lets many others into a `replace` singleton reads few rows", async () => {
  const [cluster, texts] = [await GroupCluster.start(1), { singleton: "replace" }];
  const [partition] = cluster.plain.partitions as [TestPartition];
  await submit(
    cluster,
    Array.from({ length: 100 }, (_, index) => index + 2),
    texts,
  );
  const before = partition.misses;

  await cluster.submit(recordOf(1, texts));

  expect(partition.misses - before).toBeLessThan(10);
});

test("a record that is cancelled while it is held back is in no batch", async () => {
  const cluster = await GroupCluster.start();
  await submit(cluster, [3, 2]);

  await cluster.stop("cancel-invocation", idOf("s2"));
  await cluster.settle();
  await submit(cluster, [1]);
  await cluster.advance(1_000);

  expect(await cluster.inputs()).toEqual(["[1,3]"]);
});

test("a group holds back at most 8 MiB", async () => {
  const cluster = await GroupCluster.start(1);
  const payload = Buffer.from(`["${"x".repeat(3 * 2 ** 20)}"]`);
  const counts = [];

  for (const offset of [2, 3, 4]) {
    await cluster.submit({ ...recordOf(offset), payload });
    counts.push((await cluster.running()).size);
  }

  expect(counts).toEqual([0, 0, 3]);
});

test("a repeat of a record that a full `next` singleton has dropped does not run", async () => {
  const [cluster, texts] = [await GroupCluster.start(1), { singleton: "next" }];
  const retention = { completionMs: MINUTE_MS, journalMs: 0 };
  const offsets = Array.from({ length: GROUP_CALLS_MAX + 2 }, (_, index) => index + 1);
  for (const offset of offsets) await cluster.submit({ ...recordOf(offset, texts), retention });
  await cluster.settle();
  expect(cluster.answerOf("s2")).toMatch(/^429/);

  await cluster.submit({ ...inNewChain(2, 2, texts, "s2"), retention });
  await cluster.settle();
  await cluster.finishAll();

  expect(await cluster.inputs()).toEqual([`[${offsets.length}]`]);
});

test("a confirmed record runs after the call that has taken its refusing singleton", async () => {
  const [cluster, texts] = [await GroupCluster.start(), { singleton: "refuse" }];
  await cluster.call("client", texts);
  await cluster.call("record", texts, "[1]", { flow: { cost: [], refusable: "never" } });
  await cluster.call("late", texts);

  await cluster.finishAll();

  expect([await cluster.inputs(), cluster.answerOf("late")]).toEqual([
    ["[1]"],
    expect.stringMatching(/^409/),
  ]);
});
