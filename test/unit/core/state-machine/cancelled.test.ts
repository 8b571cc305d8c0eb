// Handlers fail with the code of cancelled invocations for reasons of their own as well.
import { expect, test } from "vitest";
import { CANCELED, failureOf } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";

const id = local("ends");
const cancel = { kind: "cancel-invocation", invocationId: id, requestId: undefined } as const;
const kill = { ...cancel, kind: "kill-invocation" } as const;

async function fail(failure = CANCELED, { cancels = true, notesCancel = true } = {}) {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  if (cancels) await partition.apply(cancel);
  await partition.attempt(id, { kind: "fail", failure, ...(notesCancel && { notesCancel }) });
  return partition.invocation(id);
}

test("an invocation that fails knows whether it was cancelled", async () => {
  expect(await fail()).toMatchObject({ kind: "completed", wasCancelled: true });
  expect(await fail(CANCELED, { cancels: false })).toMatchObject({ wasCancelled: false });
  expect(await fail(failureOf(500, "no refund"))).toMatchObject({ wasCancelled: false });
});

test("nothing is noted before the upgrade is finished, nor of killed ones", async () => {
  const before = await fail(CANCELED, { notesCancel: false });
  expect([before?.kind, before]).toEqual([
    "completed",
    expect.not.objectContaining({ wasCancelled: expect.anything() }),
  ]);
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  await partition.apply(kill);
  const killed = await partition.invocation(id);
  expect(killed).toMatchObject({ kind: "completed", result: { failure: { message: "killed" } } });
  expect(killed).not.toMatchObject({ wasCancelled: expect.anything() });
});
