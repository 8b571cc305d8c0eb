import { expect, test } from "vitest";
import { TestPartition } from "#fixtures/partition";
import {
  END,
  invoke,
  KEPT,
  local,
  output,
  PIN,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

test.each([
  [0, undefined],
  [1, "2"],
])("a restart from entry %i has the library's order %s", async (from, libraryOrder) => {
  const [partition, invocationId, newInvocationId] = [
    await TestPartition.open(),
    local("a"),
    local("b"),
  ];
  await partition.apply(invoke(invocationId));
  await partition.attempt(
    invocationId,
    stub({ ...PIN, libraryOrder: "2" }),
    run(1),
    runResult(1),
    output(),
    END,
  );

  await partition.apply(
    stub({
      kind: "restart-invocation",
      invocationId,
      newInvocationId,
      from,
      retention: KEPT,
      pinChange: { kind: "keep" },
    }),
  );

  expect(await partition.invocation(newInvocationId)).toMatchObject({ pin: { libraryOrder } });
});
