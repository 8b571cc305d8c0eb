import { peakBytes } from "../../../bench/process-usage.ts";
import { crashUnderJournals, MB } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

const LIMIT_BYTES = 512 * 1024 * 1024;
const LIMIT = new URL(`../container-limit.ts?bytes=${LIMIT_BYTES}`, import.meta.url).href;

export const scenario: Scenario = {
  says: "100 running journals of 6 MB end after kill -9, with the defaults for 512 MiB of memory",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    // A real container needs privileges. V8 would give the heap half of its memory.
    const settings = { NODE_OPTIONS: `--import ${LIMIT} --max-old-space-size=256` };
    const node = await stage.node({ settings });

    await crashUnderJournals(stage, node);

    const peak = peakBytes(node.pid);
    stage.check("the node stays below 512 MiB after its restart", peak < LIMIT_BYTES, peak);
    stage.note("peak after the restart", peak / MB, "MB");
  },
};
