import { expect, test, vi } from "vitest";
import type { InvocationStatus } from "#core/model/index";
import { MemoryEngine, WriteBatch } from "#engine";
import { local, target } from "#fixtures/partition-commands";
import { PartitionTables } from "#runtime/partition-store/index";
import {
  countRetries,
  RetryCounter,
  runningIndexWriter,
} from "#runtime/partition-store/rows/retry-rows";
import { stub } from "../../../stub.ts";

const id = local("a");
const queued = (dueAtMs: number, service = "A", scope?: string, pin?: object) =>
  stub<InvocationStatus>({
    kind: "invoked",
    metadata: { target: target({ service, scope }) },
    retry: { dueAtMs, isQueued: true, skipped: {} },
    pin,
  });
const RUNNING = stub<InvocationStatus>({ kind: "invoked" });
const PAUSED = stub<InvocationStatus>({ kind: "paused" });
const index = runningIndexWriter(1);

test.each([
  ["starts", undefined, RUNNING, 1, [false], []],
  ["goes on", RUNNING, RUNNING, 0, [false], []],
  ["is queued", RUNNING, queued(5), 2, [true], [{ dueAtMs: 5 }]],
  ["moves", queued(5), queued(6, "A", "acme"), 2, [true], [{ dueAtMs: 6, scope: "acme" }]],
  ["is pinned", queued(5), queued(5, "A", undefined, {}), 2, [true], []],
  ["is renewed", queued(5), RUNNING, 2, [false], []],
  ["pauses", RUNNING, PAUSED, 1, [], []],
  ["is deleted", queued(5), undefined, 2, [], []],
])("both indexes follow a call that %s", async (_, before, after, writes, marks, rows) => {
  const [engine, first, second] = [new MemoryEngine(), new WriteBatch(), new WriteBatch()];
  index(first, id, undefined, before);
  index(second, id, before, after);
  expect(second.count).toBe(writes);

  for (const batch of [first, second]) await engine.write(batch);

  const tables = new PartitionTables(engine, 1);
  expect(await tables.runningAfter(undefined, 9)).toEqual(
    marks.map((isQueued) => ({ id, isQueued })),
  );
  expect(await tables.retries("down//A", { dueAtMs: 0 }, 9)).toEqual(
    rows.map((row) => ({ range: "down//A", invocationId: id, ...row })),
  );
});

test.each([
  [{}, 0],
  [{ A: 2, AB: 1 }, 0],
  [{ A: 4_097, B: 1 }, 1],
])("the ranges %j are counted with %i pauses", async (counts, pauses) => {
  const [engine, batch, pause] = [new MemoryEngine(), new WriteBatch(), vi.fn(async () => {})];
  const sizes = Object.entries(counts as Record<string, number>);
  for (const [service, size] of sizes)
    for (let at = 0; at < size; at++) index(batch, id, undefined, queued(at, service));
  await engine.write(batch);

  expect([...(await countRetries(engine, 1, pause))]).toEqual(
    sizes.map(([name, size]) => [`down//${name}`, size]),
  );
  expect(pause).toHaveBeenCalledTimes(pauses);
});

test("the counts are the initial ones plus the committed records", async () => {
  const [counter, onChange] = [new RetryCounter(), vi.fn()];
  counter.onChange = onChange;
  const counts = counter.counts().then((found) => [...found]);
  counter.note(id, RUNNING, queued(4));
  counter.rollBackRecord();
  counter.note(id, queued(5), queued(6, "B"));
  counter.commitRecord();
  await Promise.resolve();

  counter.begin(
    new Map([
      ["down//A", 1],
      ["down//B", 2],
    ]),
  );

  expect(await counts).toEqual([["down//B", 3]]);
  expect(onChange.mock.calls).toEqual([
    ["down//B", 6],
    ["down//A", undefined],
  ]);
});

test("a failed count rejects only for a leader that asks", async () => {
  const counter = new RetryCounter();

  counter.fail("disk");
  await new Promise((resolve) => setImmediate(resolve));

  await expect(counter.counts()).rejects.toBe("disk");
});
