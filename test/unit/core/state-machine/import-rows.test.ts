import { beforeEach, expect, test } from "vitest";
import { importRowDigest, importRowKeyOf, readImportedRow } from "#backup/import/row-digest";
import type { ImportRowKey } from "#core/api-types/import";
import { encodeSignal, type InvocationId, NOTIFICATION_TYPES } from "#core/model/index";
import type { ComparableImportedRow } from "#core/state-machine/imported-rows";
import {
  COMPLETED,
  EVERY_ROW,
  entryOf,
  INPUT,
  imported,
  importRows,
  RESULT,
  SUSPENDED,
} from "#fixtures/imported-rows";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import {
  bytes,
  END,
  KEPT,
  local,
  objectTarget,
  output,
  run,
  workflowTarget,
} from "#fixtures/partition-commands";

const COPIED = EVERY_ROW.filter(
  (row): row is ComparableImportedRow => "instance" in row || "entries" in row,
);
const [id, other, third] = [local("one"), local("other"), local("third")];
const keyed = { target: objectTarget() };

let partition: TestPartition;

beforeEach(async () => {
  partition = await TestPartition.open(CRAMPED);
});

async function isStored(row: ComparableImportedRow): Promise<boolean> {
  const name = importRowKeyOf(row) as ImportRowKey<InvocationId>;
  const found = await partition.read((state) => readImportedRow(state, name));
  return found !== undefined && importRowDigest(found) === importRowDigest(row);
}

test("every row is read back from the disk as it came, also after a repeat", async () => {
  expect(await Promise.all(COPIED.map(isStored))).not.toContain(true);

  for (const _ of [1, 2]) {
    await partition.apply(importRows(...EVERY_ROW));
    await partition.flush();
    partition = await partition.crash(CRAMPED);
  }

  expect(await Promise.all(COPIED.map(isStored))).not.toContain(false);
  expect(await partition.journal(local("moved-flow"))).toEqual(["Input", "Run"]);
  expect(await partition.read((state) => state.objects.inbox("/Object/moved").size)).toBe(1);
});

test.each<[string, ComparableImportedRow]>([
  ["seed", imported(id, SUSPENDED, { randomSeed: { high: 1, low: 2 } })],
  ["stage", imported(id, { kind: "paused" })],
  ["deployment", { ...imported(id, SUSPENDED), pin: undefined }],
  ["input", { ...imported(id, SUSPENDED), entries: [{ ...INPUT, body: bytes("") }] }],
  ["length", { ...imported(id, SUSPENDED), entries: [INPUT, entryOf(run(1))] }],
])("an invocation with another %s has another digest", async (_name, changed) => {
  await partition.apply(importRows(imported(id, SUSPENDED)));

  expect(await isStored(changed)).toBe(false);
});

test("queued calls follow the holder of their key, in the order of the import", async () => {
  const queued = [third, other].map((each) => imported(each, { kind: "queued" }, keyed));
  const wake = { kind: "wake", id, isReady: true } as const;
  await partition.apply(importRows(imported(id, SUSPENDED, keyed), ...queued, wake));

  await partition.attempt(id, output(), END);

  const statuses = await Promise.all([id, third, other].map((each) => partition.status(each)));
  expect(statuses).toEqual(["completed", "invoked", "inboxed"]);
});

test("a second holder of a key, and entries after a gap, are not stored", async () => {
  const gap = {
    kind: "entries",
    id,
    scope: undefined,
    from: 2,
    entries: [entryOf(run(1))],
  } as const;
  const holders = [id, other].map((each) => imported(each, SUSPENDED, keyed));

  await partition.apply(importRows(...holders, gap));

  expect([await partition.status(other), await partition.journal(id)]).toEqual(["free", ["Input"]]);
});

test("a signal that has reached the source since wakes the invocation in a repeat", async () => {
  const [row, wake] = [imported(id, SUSPENDED), { kind: "wake", id, isReady: false } as const];
  await partition.apply(importRows(row, wake));
  expect(await partition.status(id)).toBe("suspended");
  const signal = { ...INPUT, type: NOTIFICATION_TYPES.signal, body: encodeSignal(17, RESULT) };

  await partition.apply(importRows({ ...row, entries: [INPUT, signal] }, wake));

  expect(await partition.status(id)).toBe("invoked");
});

test("open commands get the results that exist already, once", async () => {
  const notificationType = NOTIFICATION_TYPES.call;
  const rows = importRows(
    imported(id, { kind: "paused" }, { target: workflowTarget() }),
    imported(other, COMPLETED),
    { kind: "promise", instance: "/Flow/k", name: "p", result: RESULT },
    { kind: "await-promise", id, completionId: 1, name: "p" },
    { kind: "await-result", id, completionId: 2, targetId: other, notificationType },
    { kind: "wake", id, isReady: true },
  );

  for (const _ of [1, 2]) await partition.apply(rows);

  expect(await partition.journal(id)).toEqual(["Input", "+GetPromise", "+Call"]);
  expect(await partition.status(id)).toBe("paused");
});

test.each([[[INPUT]], [[]]])(
  "a result expires when it would have on the source",
  async (entries) => {
    await partition.apply(importRows({ ...imported(id, COMPLETED), entries }));
    partition.nowMs = COMPLETED.atMs + KEPT.completionMs;
    const expiry = { kind: "completion", timeMs: partition.nowMs, invocationId: id } as const;
    expect(await partition.status(id)).toBe("completed");

    await partition.apply({ kind: "purge-expired", expiries: [expiry] });

    expect([await partition.status(id), await partition.journal(id)]).toEqual(["free", []]);
  },
);
