import { residentBytes } from "../../../bench/process-usage.ts";
import { checkGrowth, crashUnderJournals, SMALL_LIMIT } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

export const scenario: Scenario = {
  says: "100 running journals of 6 MB end after kill -9, with a memory limit of 64 MiB",
  isComparable: true,
  isQuick: false,
  async run(stage) {
    const node = await stage.node({ settings: SMALL_LIMIT });
    const emptyBytes = residentBytes(node.pid);

    await crashUnderJournals(stage, node);

    checkGrowth(stage, "after kill -9", node, emptyBytes);
  },
};
