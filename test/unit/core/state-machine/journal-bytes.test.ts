// A status has the size of its journal from format 6 on, and none if the journal began earlier.
import { expect, test } from "vitest";
import { type InvocationId, journalSizeOf } from "#core/model/index";
import { entryOf, imported, importRows, SUSPENDED } from "#fixtures/imported-rows";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { CRAMPED, START_MS, TestPartition } from "#fixtures/partition";
import {
  bytes,
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  run,
  runResult,
  suspend,
} from "#fixtures/partition-commands";

const [id, other] = [local("one"), local("other")];
const FORMAT_6 = { kind: "update-rules", rules: [WAIT_RULE] } as const;
const RESTART = {
  kind: "restart-invocation",
  ...{ invocationId: id, newInvocationId: other, retention: KEPT },
  pinChange: { kind: "keep" },
  ...{ requestId: undefined, deduplicationId: undefined },
} as const;

/** Reads the size from the stored row. */
async function sizeOf(partition: TestPartition, of: InvocationId) {
  const status = await (await partition.tables()).invocation(of);
  const size = status && journalSizeOf(status);
  return { length: size?.length, bytes: size?.bytes };
}

async function expectCounted(partition: TestPartition, of: InvocationId) {
  const entries = await partition.entries(of);
  const sum = entries.reduce((all, { body }) => all + body.length, 0);
  expect(await sizeOf(partition, of)).toEqual({ length: entries.length, bytes: sum });
}

test("the size follows the journal through a delay, a queue, its end and a purge", async () => {
  const partition = await TestPartition.open(CRAMPED);
  await partition.apply(FORMAT_6);
  await partition.apply(invoke(local("later"), { executionTimeMs: START_MS + 5 }));
  await partition.apply(invoke(other, { target: objectTarget() }));
  await partition.apply(invoke(id, { target: objectTarget(), payload: bytes("x".repeat(500)) }));
  await expectCounted(partition, local("later"));
  await expectCounted(partition, id);

  await partition.attempt(other, PIN, output(), END);
  await partition.attempt(id, PIN, run(1), runResult(1, "y".repeat(3_000)));
  await expectCounted(partition, id);
  await partition.attempt(id, output(), END);
  await expectCounted(partition, id);

  await partition.apply({ kind: "purge-journal", invocationId: id, requestId: undefined });
  expect(await sizeOf(partition, id)).toEqual({ length: 0, bytes: 0 });
});

test("a journal from before format 6 has no size, but its restart has one", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  await partition.apply(FORMAT_6);
  await partition.attempt(id, PIN, run(1), runResult(1), run(2), runResult(2), output(), END);
  expect(await sizeOf(partition, id)).toEqual({ length: 6, bytes: undefined });

  await partition.apply({ ...RESTART, from: 1, input: bytes("a longer input than before") });

  expect(await partition.journal(other)).toEqual(["Input", "Run", "+Run"]);
  await expectCounted(partition, other);
});

test("an import counts all parts of a journal once", async () => {
  const partition = await TestPartition.open();
  await partition.apply(FORMAT_6);
  const more = {
    kind: "entries",
    id,
    scope: undefined,
    from: 1,
    entries: [entryOf(run(1))],
  } as const;
  await partition.apply(importRows(imported(id, SUSPENDED), more, more));
  await partition.apply(importRows(imported(other, { kind: "queued" })));
  await partition.attempt(other, PIN, run(1), suspend(1));

  await expectCounted(partition, id);
  await expectCounted(partition, other);
});
