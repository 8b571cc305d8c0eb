import { expect, test } from "vitest";
import { mayHaveUnfinishedCalls } from "#cli/dev/check-waiting";
import type { InvocationRow } from "#runtime/partition/index";

type Status = InvocationRow["status"];

test.each<[string, readonly (readonly Status[])[], boolean]>([
  ["no call", [], false],
  ["only ended calls", [["completed"], [], ["completed"]], false],
  ["a paused call", [["completed"], ["completed", "paused"]], true],
  ["too many calls to read", [new Array<Status>(5_001).fill("completed")], true],
])("whether a node with %s needs the query process after a change", async (_, pages, isNeeded) => {
  async function* invocations() {
    for (const page of pages) yield page.map((status) => ({ status }) as InvocationRow);
  }

  expect(await mayHaveUnfinishedCalls({ invocations })).toBe(isNeeded);
});
