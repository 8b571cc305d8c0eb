// Offsets that differ between partitions are part of the workload in `resize-seed.test.ts`.
import { expect, test } from "vitest";
import type { Command, IngestBatch } from "#core/state-machine/index";
import { repliesOf, type TestPartition } from "#fixtures/partition";
import { remote } from "#fixtures/partition-commands";
import { ingest, listProducers } from "#fixtures/partition-producers";
import { PlainCluster } from "./plain-cluster.ts";

/** A batch for the second of two partitions; `ingest` makes those of the first. */
function ingestFar(offsets: readonly number[], change: Partial<IngestBatch> = {}) {
  const batch = ingest(offsets, change);
  const calls = batch.calls.map(({ offset, request }) => {
    return { offset, request: { ...request, id: remote(request.id.slice(-16)) } };
  });
  return { ...batch, calls };
}

async function merged(first: readonly Command[], second: readonly Command[]) {
  const cluster = await PlainCluster.empty(2);
  for (const command of first) await cluster.partitions[0]?.apply(command);
  for (const command of second) await cluster.partitions[1]?.apply(command);
  return (await cluster.resized(1)).partitions[0] as TestPartition;
}

async function repliesTo(partition: TestPartition, ...commands: readonly Command[]) {
  const replies = [];
  for (const command of commands) replies.push(...repliesOf(await partition.apply(command)));
  return replies;
}

const took = (takenCount: number, highestOffset: number) =>
  expect.objectContaining({ kind: "ingested", takenCount, highestOffset });

test("keys that are behind take each missing record once, also over a restart", async () => {
  const partition = await merged([ingest([2, 9])], [ingestFar([3])]);

  const before = await repliesTo(partition, ingest([]), ingest([2]), ingestFar([3, 4]));
  await partition.flush();
  const after = await repliesTo(await partition.crash(), ingestFar([4, 8]), ingest([9, 10]));

  expect([...before, ...after]).toEqual([
    took(0, 9),
    took(0, 9),
    took(1, 9),
    took(1, 9),
    took(1, 10),
  ]);
});

test("the ranges are forgotten once the stream has passed them", async () => {
  const partition = await merged([ingest([9])], [ingestFar([3])]);

  await partition.apply(ingest([10]));

  const streams = [{ stream: "0", generation: 0, offset: 10, behind: [] }];
  expect(partition.store.producers.rows.get("sub_1")).toEqual({ epoch: 1, streams, floors: [] });
});

test.each([{ generation: 1 }, { epoch: 2 }])(
  "after a seek to %o that only one partition knows, the offsets of the other do not count",
  async (sought) => {
    const partition = await merged([ingest([5], sought)], [ingestFar([4, 50])]);

    const again = [ingestFar([4], sought), ingest([5], sought), ingestFar([51])];

    expect(await repliesTo(partition, ...again)).toEqual([
      took(1, 5),
      took(0, 5),
      { kind: "fenced" },
    ]);
  },
);

test("a subscription stays deleted, and one that is newer than a list stays", async () => {
  const newer = { subscriptionId: "sub_2", epoch: 3 };
  const partition = await merged([ingest([1]), ingest([7], newer)], [listProducers(2, {})]);

  const replies = await repliesTo(partition, ingest([2]), ingest([7], newer));

  expect(replies).toEqual([{ kind: "fenced" }, took(0, 7)]);
});

const floor = (offset: number) => ingest([], { floor: offset });

test.each([
  { of: "the lower offset", first: [ingest([9])], second: [ingestFar([3])], resumeOffset: 4 },
  { of: "the lower floor", first: [floor(20)], second: [floor(15)], resumeOffset: 15 },
  { of: "an offset below a floor", first: [floor(20)], second: [ingestFar([3])], resumeOffset: 4 },
  { of: "a floor below an offset", first: [ingest([9])], second: [floor(6)], resumeOffset: 6 },
  { of: "nothing, beside an offset", first: [ingest([9])], second: [], resumeOffset: undefined },
  { of: "nothing, beside a floor", first: [floor(20)], second: [], resumeOffset: undefined },
])("a source reads on from $of", async ({ first, second, resumeOffset }) => {
  const partition = await merged(first, second);

  expect(await repliesTo(partition, ingest([]))).toMatchObject([{ resumeOffset }]);
});
