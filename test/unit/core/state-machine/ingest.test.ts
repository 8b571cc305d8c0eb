import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { CommandOf } from "#core/state-machine/index";
import { CRAMPED, effectsOf, repliesOf, TestPartition } from "#fixtures/partition";
import { END, local, NOT_KEPT, output, PIN, request } from "#fixtures/partition-commands";
import { ingest, listProducers } from "#fixtures/partition-producers";

/** The offsets of a batch that became calls, or "fenced". */
async function taken(partition: TestPartition, batch: CommandOf<"ingest">) {
  const effects = await partition.apply(batch);
  if (repliesOf(effects)[0]?.kind === "fenced") return "fenced";
  const started = effectsOf(effects, "invoke").map(({ invocationId }) => invocationId);
  return batch.calls
    .filter((call) => started.includes(call.request.id))
    .map(({ offset }) => offset);
}

function namesOfRows(partition: TestPartition): Promise<string[]> {
  return partition.read((state) => [...state.producers.rows.keys()].sort());
}

test("offsets that a partition has seen are dropped, from 0 on and after a restart", async () => {
  const first = await TestPartition.open(CRAMPED);
  expect(await taken(first, ingest([0, 4]))).toEqual([0, 4]);
  await first.flush();

  const partition = await first.crash();

  expect(await taken(partition, ingest([4, 5]))).toEqual([5]);
  expect(repliesOf(await partition.apply(ingest([])))).toEqual([
    { kind: "ingested", takenCount: 0, highestOffset: 5, resumeOffset: 6 },
  ]);
});

test("a record is dropped although nothing is left of its call", async () => {
  const partition = await TestPartition.open();
  const id = local("gone");
  const batch = ingest([], {
    calls: [{ offset: 1, request: request(id, { retention: NOT_KEPT }) }],
  });
  await partition.apply(batch);
  await partition.attempt(id, PIN, output("done"), END);
  partition.nowMs += 365 * 86_400_000;

  expect(await partition.status(id)).toBe("free");
  expect(await taken(partition, batch)).toEqual([]);
});

test("streams and subscriptions count by themselves", async () => {
  const partition = await TestPartition.open();
  await partition.apply(ingest([9]));

  expect(await taken(partition, ingest([1], { stream: "1" }))).toEqual([1]);
  expect(await taken(partition, ingest([1], { subscriptionId: "sub_2" }))).toEqual([1]);
  expect(await taken(partition, ingest([8]))).toEqual([]);
});

test("after a seek, offsets count anew and the readers from before are refused", async () => {
  const partition = await TestPartition.open();
  await partition.apply(ingest([9]));

  expect(await taken(partition, ingest([1], { epoch: 2 }))).toEqual([1]);
  expect(await taken(partition, ingest([10]))).toBe("fenced");
});

test("a seek of one stream leaves the offsets of the others", async () => {
  const partition = await TestPartition.open();
  await partition.apply(ingest([9]));
  await partition.apply(ingest([9], { stream: "1" }));

  expect(await taken(partition, ingest([1], { generation: 2 }))).toEqual([1]);
  expect(await taken(partition, ingest([10]))).toBe("fenced");
  expect(await taken(partition, ingest([8, 10], { stream: "1" }))).toEqual([10]);
});

test("a deleted subscription leaves no row, and only a new one with its id is taken", async () => {
  const partition = await TestPartition.open();
  await partition.apply(ingest([9]));

  await partition.apply(listProducers(3, { sub_2: 2 }));

  expect(await namesOfRows(partition)).toEqual(["", "sub_2"]);
  expect(await taken(partition, ingest([10]))).toBe("fenced");
  expect(await taken(partition, ingest([1], { subscriptionId: "sub_2", epoch: 2 }))).toEqual([1]);
  expect(await taken(partition, ingest([1], { epoch: 4 }))).toEqual([1]);
});

test("a list that comes late or again takes no offsets away", async () => {
  const partition = await TestPartition.open();
  const newer = { subscriptionId: "sub_2", epoch: 5 };
  await partition.apply(ingest([9]));
  await partition.apply(ingest([9], newer));

  for (const list of [listProducers(4, { sub_1: 1, sub_2: 2 }), listProducers(3, {})]) {
    await partition.apply(list);
  }

  expect(await taken(partition, ingest([8, 10]))).toEqual([10]);
  expect(await taken(partition, ingest([8, 10], newer))).toEqual([10]);
});

test("two readers that take turns in any way make each call once, in order", async () => {
  const turn = fc.record({
    reader: fc.nat(1),
    count: fc.integer({ min: 1, max: 5 }),
    isHeard: fc.boolean(),
  });
  const property = fc.asyncProperty(fc.array(turn), async (turns) => {
    const partition = await TestPartition.open();
    const positions = [0, 0];
    const called: unknown[] = [];
    let end = 0;
    for (const { reader, count, isHeard } of turns) {
      const from = positions[reader] ?? 0;
      const offsets = Array.from({ length: count }, (_, index) => from + index);
      called.push(...(await taken(partition, ingest(offsets))));
      if (isHeard) positions[reader] = from + count;
      end = Math.max(end, from + count);
    }
    expect(called).toEqual(Array.from({ length: end }, (_, offset) => offset));
  });

  await fc.assert(property, { numRuns: 40 });
});
