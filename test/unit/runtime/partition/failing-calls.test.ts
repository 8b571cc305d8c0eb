// What readers get of calls whose attempts fail.
import { expect, test } from "vitest";
import { failureOf } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";
import { createPartitionScanner } from "#runtime/partition/index";
import { readProgress } from "#runtime/partition/progress/progress";
import { stub } from "../../stub.ts";

const invocationId = local("failing");

test("the progress of a call says that it fails, until it has ended", async () => {
  const partition = await TestPartition.open();
  const isFailing = () =>
    partition.read(
      (state) => readProgress(state, stub({ invocationId }), stub({ isFailing: true }))?.isFailing,
    );
  await partition.apply(invoke(invocationId));
  expect(await isFailing()).toBe(true);

  await partition.apply({ kind: "kill-invocation", invocationId, requestId: undefined });

  expect(await isFailing()).toBeUndefined();
});

test("a page of a scan ends once its errors and their stacks have a mebibyte", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(invocationId));
  const text = "x".repeat(256 * 1024);
  const failure = { ...failureOf(500, text), stacktrace: text };
  const status = { ...(await partition.invocation(invocationId)), retry: { cause: { failure } } };
  const tables = { invocations: () => Array(3).fill([invocationId, status]) };
  const view = () => ({ tables, attempts: () => [] });
  const scanner = createPartitionScanner(
    stub({ allPartitionIds: [0], flush: () => undefined, view }),
  );

  const lengths: number[] = [];
  for await (const page of scanner.invocations({})) lengths.push(page.length);

  expect(lengths).toEqual([2, 1]);
});
