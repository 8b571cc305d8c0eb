// Lists count a run that waits as waiting, whether its journal is still in memory or not.
import { expect, test } from "vitest";
import { CRAMPED, PARTITION_ID, ROOMY, TestPartition } from "#fixtures/partition";
import { command, invoke, local, PIN, workflowTarget } from "#fixtures/partition-commands";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { AWAIT_KIND_BITS } from "#runtime/partition/sql-index-feed/awaited";
import { forEachRowChange, type RowChange } from "#runtime/partition/sql-index-feed/change-buffer";
import { IndexRowEncoder } from "#runtime/partition/sql-index-feed/index-row-encoder";
import { readIndexRow, toInvocationRow } from "#runtime/partition/sql-index-feed/sql-index-source";

const WAITING: InvocationAttemptStatus = {
  phase: "running",
  retryCount: 1,
  lastStartAtMs: 1,
  nextRetryAtMs: undefined,
  lastAttemptDeploymentId: undefined,
  lastAttemptServer: undefined,
  lastFailure: undefined,
  lastAwaitingOn: {
    combinator: "all-completed",
    completions: [1],
    signals: [],
    namedSignals: [],
    nested: [],
  },
};

test.each([
  ["in memory", ROOMY],
  ["written and gone from memory", CRAMPED],
])("a run that waits for a promise, its journal %s", async (_where, limits) => {
  const partition = await TestPartition.open(limits);
  const id = local("waits");
  await partition.apply(invoke(id, { target: workflowTarget() }));
  await partition.attempt(id, PIN, command({ kind: "get-promise", key: "p", completionId: 1 }));
  const tables = await partition.tables();
  for (const name of ["a", "b", "c"]) await partition.apply(invoke(local(name)));
  await partition.flush();
  const teller = new IndexRowEncoder({
    attempts: { attempts: () => [] },
    processor: () => partition,
    tables: () => tables,

    onAdded: () => undefined,
  });

  await teller.addAttempts([{ invocationId: id, partitionId: PARTITION_ID, status: WAITING }]);

  const told: RowChange[] = [];
  forEachRowChange(teller.writer.take(), (change) => told.push(change));
  expect(partition.store.journals.isLoaded(id)).toBe(limits === ROOMY);
  expect(told).toMatchObject([{ awaits: AWAIT_KIND_BITS.step | AWAIT_KIND_BITS.promise }]);
  expect(
    told.map((change) => toInvocationRow(change, readIndexRow(change.status).status)),
  ).toMatchObject([{ state: "waiting" }]);
});
