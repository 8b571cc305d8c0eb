import { expect, test } from "vitest";
import { TestPartition } from "#fixtures/partition";
import { invoke, local, PIN, run, runResult } from "#fixtures/partition-commands";
import { readOpenSteps } from "#runtime/partition/leadership/open-steps";

test("open steps are those without a result among the last 200 entries", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(local("a")));
  await partition.attempt(
    local("a"),
    PIN,
    ...Array.from({ length: 210 }, (_, at) => run(at + 1)),
    runResult(210),
  );

  const counts = await partition.read((state) =>
    ["a", "gone"].map((name) => readOpenSteps(state, local(name)).length),
  );

  expect(counts).toEqual([198, 0]);
});
