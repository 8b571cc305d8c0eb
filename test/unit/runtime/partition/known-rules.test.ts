import { expect, test } from "vitest";
import type { PartitionRule } from "#core/state-machine/index";
import { PartitionRuleCache } from "#runtime/partition/leadership/known-rules";

const WAITS: PartitionRule = { kind: "waits", handlerLimits: [], released: [] };
const LIMIT: PartitionRule = { kind: "limit", pattern: "a", concurrency: 1 };

test.each([
  ["proposes its book at once to a partition without any", [WAITS], [], ["proposed"]],
  ["reads first if it would add a limit", [WAITS, LIMIT], [], ["read", "proposed"]],
  ["reads first if it would remove a limit", [WAITS], [WAITS, LIMIT], ["read", "proposed"]],
  ["does nothing if the partition has its book", [WAITS, LIMIT], [WAITS, LIMIT], []],
])("a new leader %s", async (_, known, stored, expected) => {
  const steps: string[] = [];
  const rules = new PartitionRuleCache();
  rules.set(known, []);
  rules.refresh = async () => steps.push("read") > 0;

  await rules.catchUp({ updateRules: () => steps.push("proposed") }, stored);

  expect(steps).toEqual(expected);
});
