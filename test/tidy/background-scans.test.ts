// A loop that reads a whole table costs more as the store grows. Give it a pace from the node's
// `ScanBudget`, or say here why it needs none. The cluster reference lists the paced ones.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

const UNPACED: Readonly<Record<string, string>> = {
  "claim-review-task.ts": "once after an election or a change of limits; calls wait for it",
  "clock-recovery-task.ts": "once after an election or a step of the clock; calls wait for it",
  "import.ts": "serves a person's request",
  "object-task.ts": "once after a change of a service's index or expiry, in idle time",
  "ports/admin.ts": "serves a person's request",
  "schedule-problems.ts": "once after an election",
  "sql.ts": "serves a person's request",
  "window-review-task.ts": "once after an election or a registration; calls wait for it",
};

const TABLES =
  "invocations|storedInvocations|schedules|instances|instancePage|events|state|streams";
const WHOLE_TABLE = new RegExp(
  String.raw`\.scan\((\w+_LAYOUT|layout)|[tT]ables(\(\w*\))?\)?\.(${TABLES})\(|` +
    String.raw`createPartitionScanner\(`,
);

test("the work of a node and of its leaders reads whole tables only at a pace", () => {
  const folders = [
    "node",
    "connectors",
    "security",
    "runtime/releases",
    "runtime/partition/leadership",
  ];
  const found = readSources(...folders.map((folder) => `src/${folder}`))
    .filter(({ code }) => WHOLE_TABLE.test(code) && !code.includes(".paced("))
    .map(({ path }) => Object.keys(UNPACED).find((name) => path.endsWith(`/${name}`)) ?? path);

  expect(found.sort()).toEqual(Object.keys(UNPACED).sort());
});
