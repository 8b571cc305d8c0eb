import { expect, test } from "vitest";
import { TestPartition } from "#fixtures/partition";
import { invoke, local, PIN, run, suspend } from "#fixtures/partition-commands";

test("a pause that was meant for a step does not wait for a call that has suspended", async () => {
  const [partition, invocationId] = [await TestPartition.open(), local("a")];
  await partition.apply(invoke(invocationId));
  await partition.attempt(invocationId, PIN, run(1), suspend(1));

  await partition.apply({
    kind: "pause-invocation",
    invocationId,
    requestId: undefined,
    afterStep: true,
  });

  expect(await partition.status(invocationId)).toBe("paused");
});
