// Method: objects expire after a restart, with nothing in memory, and the engine counts scans.
import { afterEach, expect, test } from "vitest";
import { CountingEngine } from "#fixtures/counting-engine";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { noteRule, ObjectPartition, type Values } from "#fixtures/object-partition";
import { TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  local,
  output,
  PIN,
  workflowTarget,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { preloadObjectRows } from "#runtime/partition/read-ahead";

const PERIOD = 100_000;
const RULE = noteRule({ afterMs: PERIOD, index: "status" });
const K = "acme/Note/k";
const TEN = Array.from({ length: 10 }, (_, i) => `/Note/${i}`);

let engine: CountingEngine;
let notes: ObjectPartition;
afterEach(() => assertPartitionInvariants(notes.partition));

async function open(): Promise<void> {
  engine = new CountingEngine();
  notes = new ObjectPartition(await TestPartition.open(undefined, engine));
}

async function giveExpiry(format: 5 | 6): Promise<void> {
  await notes.apply({ kind: "update-rules", rules: format === 6 ? [RULE, WAIT_RULE] : [RULE] });
  await notes.walk();
}

async function restart(): Promise<void> {
  await notes.partition.flush();
  notes.partition = await notes.partition.crash();
}

/** Lets all objects expire as a leader does, and returns the scans for that. */
async function expireAll(): Promise<number> {
  await restart();
  const due = (await notes.queue()).map((each) => ({ ...each, callId: undefined }));
  const step = { kind: "expire", service: "Note", due, callee: undefined } as const;
  notes.partition.nowMs += 2 * PERIOD;
  const before = engine.scans;
  await preloadObjectRows(step, notes.partition.store);
  await notes.apply({ kind: "tend-objects", step });
  const scans = engine.scans - before;
  expect(due).not.toEqual([]);
  for (const { instance } of due) {
    expect(await notes.partition.read((state) => state.objects.stateValues(instance).size)).toBe(0);
  }
  return scans;
}

test.each([
  ["written under the expiry", 6, false, 0],
  ["older than the expiry", 6, true, 0],
  ["of format 5", 5, false, TEN.length + 1],
] as const)("objects %s expire with few scans", async (_, format, areOlder, scans) => {
  await open();
  if (!areOlder) await giveExpiry(format);
  for (const instance of TEN) await notes.write(instance, { status: "open", other: 1 });
  if (areOlder) await giveExpiry(format);

  expect(await expireAll()).toBe(scans);
});

const keys = (count: number): Values =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`key ${i}`, i]));

test.each<[string, (Values | "clear-all")[], number]>([
  [
    "added and cleared keys",
    [
      { "": 1, "\uFEFFb": 2 },
      { status: undefined, none: undefined },
    ],
    0,
  ],
  ["a cleared state", [keys(20), "clear-all", { b: 1 }], 0],
  ["a cleared last key", [{ status: undefined }, { b: 1 }], 0],
  ["16 keys", [keys(15)], 0],
  ["17 keys", [keys(16)], 2],
  ["a long key", [{ ["x".repeat(300)]: 1 }], 2],
])("the list of keys follows %s", async (_, changes, scans) => {
  await open();
  await giveExpiry(6);
  await notes.write(K, { status: "open" });
  for (const change of changes) {
    await restart();
    await notes.write(K, change);
    await assertPartitionInvariants(notes.partition);
  }

  expect(await expireAll()).toBe(scans);
});

test("the list of keys follows an operator's patch", async () => {
  await open();
  await giveExpiry(6);
  await notes.write(K, { status: "open", old: 1 });
  await restart();
  await notes.patch(K, { status: "done", added: 2 });

  expect(await expireAll()).toBe(0);
});

test.each([true, false])("a promise outlives the state; it came first: %s", async (isFirst) => {
  await open();
  if (!isFirst) await giveExpiry(6);
  await notes.write(K, { status: "open" });
  // The service has once been a workflow, whose invocation still runs.
  const target = { ...workflowTarget("k", "shared"), service: "Note", scope: "acme" };
  await notes.apply(invoke(local("payer"), { target }));
  const result = { kind: "success", value: bytes("paid") } as const;
  const pay = command({ kind: "complete-promise", key: "paid", result, completionId: 1 });
  await notes.partition.attempt(local("payer"), PIN, pay, output(), END);
  if (isFirst) await giveExpiry(6);

  await expireAll();

  await restart();
  expect(await notes.partition.read((state) => state.objects.promises(K).size)).toBe(1);
});
