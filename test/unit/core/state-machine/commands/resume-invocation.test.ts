import { expect, test } from "vitest";
import { TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";

test("the invoker hears of a resume that withdraws a pause", async () => {
  const [partition, invocationId] = [await TestPartition.open(), local("a")];
  const operation = { invocationId, requestId: undefined };
  await partition.apply(invoke(invocationId));
  await partition.apply({ kind: "pause-invocation", ...operation, afterStep: true });

  const effects = await partition.apply({
    kind: "resume-invocation",
    ...operation,
    pinChange: { kind: "keep" },
  });

  expect(effects).toEqual([{ kind: "retry-now", invocationId }]);
});
