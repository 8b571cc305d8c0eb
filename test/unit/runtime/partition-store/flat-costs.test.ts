// What a call costs does not depend on how much is stored for its object, how many wait for it, or
// how many steps it has behind it. Counted are the rows that are read, with nothing left in memory.
import { describe, expect, test } from "vitest";
import type { AttemptEvent, InvocationId } from "#core/model/index";
import { CountingEngine } from "#fixtures/counting-engine";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { CRAMPED, ROOMY, TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  local,
  objectTarget,
  output,
  PIN,
  requestId,
  run,
  runResult,
  suspend,
} from "#fixtures/partition-commands";

const OBJECT = "/Object/k";
const KEYED = { target: objectTarget() };
const id = local("first");

const set = (key: string): AttemptEvent =>
  command({ kind: "set-state", key, value: bytes("value") });

/** Writes what was changed, and lets go of all that is in memory. */
async function forget(partition: TestPartition): Promise<void> {
  await partition.flush();
  for (const name of ["a", "b", "c"]) {
    const other = local(`other ${name} ${partition.store.appliedIndex}`);
    await partition.apply(invoke(other, { target: objectTarget(name) }));
    await partition.attempt(other, set("key"), set("other"));
    await partition.flush();
  }
}

describe("with a state of thousands of keys, a call that", () => {
  const KEYS = 3_000;

  async function largeObject(): Promise<{ engine: CountingEngine; partition: TestPartition }> {
    const engine = new CountingEngine();
    const partition = await TestPartition.open({ ...CRAMPED, journals: 100_000 }, engine);
    await partition.apply(invoke(id, KEYED));
    await partition.attempt(id, PIN, ...Array.from({ length: KEYS }, (_, i) => set(`key-${i}`)));
    await forget(partition);
    return { engine, partition };
  }

  test.each<[string, readonly AttemptEvent[]]>([
    ["reads one", [command({ kind: "get-lazy-state", key: "key-7", completionId: 1 })]],
    [
      "reads one that is not there",
      [command({ kind: "get-lazy-state", key: "x", completionId: 1 })],
    ],
    ["sets one", [set("key-7")]],
    ["removes one", [command({ kind: "clear-state", key: "key-7" })]],
  ])("%s reads a few rows", async (_what, events) => {
    const { engine, partition } = await largeObject();
    const read = await engine.during(() => partition.attempt(id, ...events));
    expect(read.rows).toBeLessThan(10);
  });

  test("removes one after the other reads each about once", async () => {
    const { engine, partition } = await largeObject();
    const remove = (_: unknown, i: number) => command({ kind: "clear-state", key: `key-${i}` });
    const read = await engine.during(async () => {
      for (const event of Array.from({ length: KEYS }, remove)) await partition.attempt(id, event);
    });
    expect(read.rows).toBeLessThan(6 * KEYS);
    expect(await partition.read((state) => state.objects.stateValues(OBJECT).size)).toBe(0);
    expect(await partition.dump()).not.toContain("key-");
  });

  test("gets all of them reads them once, and not again for what it sets", async () => {
    const { engine, partition } = await largeObject();
    const all = await engine.during(() =>
      partition.read((state) => state.objects.stateValues(OBJECT)),
    );
    await forget(partition);
    const change = await engine.during(() => partition.attempt(id, set("key-7"), set("new")));
    expect(all.rows).toBeLessThan(KEYS + 10);
    expect(change.rows).toBeLessThan(10);
    const values = await partition.read((state) => state.objects.stateValues(OBJECT));
    expect(values.size).toBe(KEYS + 1);
  });
});

describe("with thousands of calls in the queue of an object", () => {
  const WAITING = 3_000;
  const waiting = Array.from({ length: WAITING }, (_, i) => local(`waiting ${i}`));

  test("each reads a few rows when it joins, and when it is its turn", async () => {
    const engine = new CountingEngine();
    const partition = await TestPartition.open(CRAMPED, engine);
    await partition.apply(invoke(id, KEYED));
    const join = async () => {
      for (const [index, each] of waiting.entries()) {
        await partition.apply(invoke(each, KEYED));
        if (index % 100 === 0) await forget(partition);
      }
    };
    const joining = await engine.during(join);
    const order: string[] = [];
    const work = async () => {
      for (let owner = id; order.length < WAITING;) {
        await partition.attempt(owner, PIN, output(), END);
        if (order.length % 10 === 0) await forget(partition);
        owner = (await partition.read((state) => state.objects.lock(OBJECT))) ?? id;
        order.push(owner);
      }
    };
    const working = await engine.during(work);

    expect(order).toEqual(waiting);
    expect(joining.rows).toBeLessThan(10 * WAITING);
    // Every tenth finds the queue forgotten, and reads the next 256.
    expect(working.rows).toBeLessThan(50 * WAITING);
  });
});

describe("with many steps behind it, an invocation", () => {
  const STEP_BYTES = 10_000;
  const result = "x".repeat(STEP_BYTES);

  test("records the next one, and its end, without reading the others", async () => {
    const engine = new CountingEngine();
    const partition = await TestPartition.open({ ...CRAMPED, journals: 100_000 }, engine);
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN);
    const work = async () => {
      for (let step = 1; step <= 60; step++) {
        await partition.attempt(id, run(step), runResult(step, result));
        await forget(partition);
      }
      await partition.attempt(id, output(), END);
    };
    const read = await engine.during(work);
    expect(read.bytes).toBeLessThan(10 * STEP_BYTES);
    expect(await partition.journal(id)).toHaveLength(122);
  });
});

describe("a journal", () => {
  test.each([
    ["that has just ended", false],
    ["that ended long ago", true],
  ])("%s goes without a range that slows readers down", async (_when, isForgotten) => {
    const engine = new CountingEngine();
    const partition = await TestPartition.open(CRAMPED, engine);
    const shorts = Array.from({ length: 20 }, (_, i) => local(`short ${i}`));
    for (const [i, each] of shorts.entries()) {
      await partition.apply(invoke(each));
      await partition.flush();
      await partition.attempt(each, PIN, output(), END);
      if (isForgotten) await forget(partition);
      const purge = { kind: "purge-invocation", invocationId: each } as const;
      await partition.apply({ ...purge, requestId: requestId(i) });
    }
    await partition.flush();
    expect(engine.rangesDeleted).toBe(0);
    const journals: InvocationId[] = [];
    for await (const [owner] of (await partition.tables()).journal()) journals.push(owner);
    expect(journals.filter((owner) => shorts.includes(owner))).toEqual([]);
  });
});

test("a call that has waited in the store gets its input without a scan", async () => {
  const engine = new CountingEngine();
  const partition = await TestPartition.open(CRAMPED, engine);
  await partition.apply(invoke(id));
  const entries = await partition.entries(id);
  await forget(partition);
  const { scans, rowsRead } = engine;

  const read = await partition.read((state) => {
    return state.invocations.get(id) && state.journals.view(id).entries;
  });

  expect(read).toEqual(entries);
  expect([engine.scans - scans, engine.rowsRead - rowsRead]).toEqual([0, 2]);
});

test.each([
  [1, 10, 0],
  [3, 10, 0],
  [4, 10, 2],
  [1, 300_000, 1],
])("a call that wakes after %i steps of %i bytes needs %i scans", async (steps, size, expected) => {
  const engine = new CountingEngine();
  const partition = await TestPartition.open(CRAMPED, engine);
  // A journal counts its bytes once the partition has this rule.
  await partition.apply({ kind: "update-rules", rules: [WAIT_RULE] });
  await partition.apply(invoke(id));
  await partition.attempt(id, PIN);
  for (let step = 1; step <= steps; step++) {
    await partition.attempt(id, run(step));
    await partition.flush();
    await partition.attempt(id, runResult(step, "x".repeat(size)));
    if (steps > 1) await partition.flush();
  }
  await partition.attempt(id, suspend());
  expect(await partition.read((state) => state.invocations.get(id)?.kind)).toBe("suspended");
  const entries = await partition.entries(id);
  await forget(partition);
  const { scans } = engine;

  const read = await partition.read((state) => {
    return state.invocations.get(id) && state.journals.view(id).entries;
  });

  expect([read, engine.scans - scans]).toEqual([entries, expected]);
  expect(read).toHaveLength(1 + 2 * steps);
});

// A budget may be lowered, but never raised.
test.each<[string, boolean, AttemptEvent[], number]>([
  ["a plain call", false, [], 2],
  ["a call that sets state", true, [set("count")], 4],
  ["a call with three steps", false, [1, 2, 3].flatMap((n) => [run(n), runResult(n)]), 2],
])("%s writes no more rows than its budget", async (_what, isKeyed, events, rowsMax) => {
  const CALLS = 100;
  const engine = new CountingEngine();
  const partition = await TestPartition.open(ROOMY, engine);

  for (let i = 0; i < CALLS; i++) {
    const each = local(`call ${i}`);
    await partition.apply(invoke(each, isKeyed ? { target: objectTarget(`key ${i}`) } : {}));
    await partition.attempt(each, PIN, ...events, output(), END);
    expect(await partition.status(each)).toBe("completed");
  }
  await partition.flush();

  // The flush itself writes two rows.
  expect((engine.rowsWritten - 2) / CALLS).toBeLessThanOrEqual(rowsMax);
});
