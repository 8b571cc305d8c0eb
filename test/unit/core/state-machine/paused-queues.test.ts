// Queues that an operator has paused: nothing in them starts until they are resumed.
import { expect, test } from "vitest";
import { type InvocationId, type InvocationTarget, queueIdOf } from "#core/model/index";
import { type PartitionRule, pauseRuleOfQueue } from "#core/state-machine/index";
import { TestPartition } from "#fixtures/partition";
import {
  anyOf,
  bytes,
  END,
  invoke,
  local,
  objectTarget,
  output,
  target,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const [ONE, TWO, THREE] = [local("one"), local("two"), local("three")];

/** Pauses the queues of these targets and resumes all others, with more rules if need be. */
async function pause(
  partition: TestPartition,
  targets: readonly InvocationTarget[],
  others: readonly PartitionRule[] = [],
): Promise<void> {
  const queues = targets.map((each) => queueIdOf({ id: ONE, target: each, limitKey: undefined }));
  const pauses = queues.map(pauseRuleOfQueue).filter((rule) => rule !== undefined);
  await partition.apply({ kind: "update-rules", rules: [...others, ...pauses] });
  await assertPartitionInvariants(partition);
}

function statuses(partition: TestPartition, ...ids: InvocationId[]) {
  return Promise.all(ids.map((id) => partition.status(id)));
}

test("what runs goes on, and the next waits until its queue is resumed", async () => {
  const partition = await TestPartition.open();
  for (const id of [ONE, TWO]) await partition.apply(invoke(id, { target: objectTarget() }));
  await pause(partition, [objectTarget()]);

  await partition.attempt(ONE, output(), END);
  await partition.apply(invoke(THREE, { target: objectTarget("other") }));

  expect(await statuses(partition, ONE, TWO, THREE)).toEqual(["completed", "inboxed", "invoked"]);
  await pause(partition, []);
  expect(await partition.status(TWO)).toBe("invoked");
});

test("an empty queue can be paused; those that wait can be killed, in any order", async () => {
  const partition = await TestPartition.open();
  await pause(partition, [objectTarget(), target()]);
  await partition.apply(invoke(ONE, { target: objectTarget() }));
  await partition.apply(invoke(TWO, { target: objectTarget() }));
  await partition.apply(invoke(THREE));

  expect(await statuses(partition, ONE, TWO, THREE)).toEqual(["inboxed", "inboxed", "inboxed"]);
  for (const invocationId of [ONE, THREE]) {
    await partition.apply({ kind: "kill-invocation", invocationId, requestId: undefined });
    await assertPartitionInvariants(partition);
  }

  expect(await statuses(partition, ONE, TWO, THREE)).toEqual(["free", "inboxed", "free"]);
  await pause(partition, []);
  expect(await partition.status(TWO)).toBe("invoked");
});

test("whoever wakes up meanwhile waits as well, and goes on where it was", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ONE));
  const future = anyOf([], [17]);
  await partition.attempt(ONE, { kind: "suspend", future, recordEvent: false });
  await pause(partition, [target()]);

  const result = { kind: "success", value: bytes("1") } as const;
  const signal = { kind: "append-signal", signal: 17, result, requestId: undefined } as const;
  await partition.apply({ ...signal, invocationId: ONE });

  expect(await partition.status(ONE)).toBe("inboxed");
  await pause(partition, []);
  expect(await partition.status(ONE)).toBe("invoked");
});

test("a limit holds after a pause, and nobody who waits for it overtakes the pause", async () => {
  const scoped = target({ scope: "lim" });
  const limit = { kind: "limit" as const, pattern: "lim", concurrency: 1 };
  const partition = await TestPartition.open();
  await partition.apply({ kind: "update-rules", rules: [limit] });
  for (const id of [ONE, TWO, THREE]) await partition.apply(invoke(id, { target: scoped }));
  await pause(partition, [scoped], [limit]);

  await partition.attempt(ONE, output(), END);
  await assertPartitionInvariants(partition);

  expect(await statuses(partition, TWO, THREE)).toEqual(["inboxed", "inboxed"]);
  await pause(partition, [], [limit]);
  expect(await statuses(partition, TWO, THREE)).toEqual(["invoked", "inboxed"]);
});

test("the state of an object changes at once while its queue is paused", async () => {
  const partition = await TestPartition.open();
  await pause(partition, [objectTarget()]);
  await partition.apply(invoke(ONE, { target: objectTarget() }));

  const { service, key = "" } = objectTarget();
  const place = { serviceType: "virtual-object", service, key, scope: undefined } as const;
  const state = [["a", bytes("1")]] as const;
  const mutation = { ...place, expectedVersion: undefined, state, waiter: undefined };
  await partition.apply({ kind: "patch-state", mutation, requestId: undefined });

  const values = await partition.read((state) => state.objects.stateValues("/Object/k"));
  expect([...values.keys()]).toEqual(["a"]);
});
