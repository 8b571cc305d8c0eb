// What a purged workflow leaves behind is cleared in the same order on each replica.
import { expect, test } from "vitest";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  local,
  output,
  PIN,
  workflowTarget,
} from "#fixtures/partition-commands";

/** More than a promise keeps in its row. */
const LISTENERS = 70;

test("a purged workflow forgets those who wait for its promises in the same order everywhere", async () => {
  const [id, waiter] = [local("run"), local("waiter")];
  const live = await TestPartition.open();
  await live.apply(invoke(id, { target: workflowTarget() }));
  await live.apply(invoke(waiter, { target: workflowTarget("k", "shared") }));
  const gets = ["b", "a"].flatMap((key, place) =>
    Array.from({ length: LISTENERS }, (_, i) =>
      command({ kind: "get-promise", key, completionId: place * LISTENERS + i + 1 }),
    ),
  );
  await live.attempt(waiter, PIN, ...gets);
  await live.attempt(id, PIN, output(), END);
  const other = await TestPartition.open();
  for (const { record, index, epoch } of live.records) await other.applyAt(record, index, epoch);
  await other.flush();
  const restarted = await other.crash(CRAMPED);

  const purge = { kind: "purge-invocation", invocationId: id, requestId: undefined } as const;
  const effects = await live.apply(purge);

  expect(effects.filter(({ kind }) => kind === "enqueue-outbox")).toHaveLength(2);
  expect(await restarted.apply(purge)).toEqual(effects);
});
