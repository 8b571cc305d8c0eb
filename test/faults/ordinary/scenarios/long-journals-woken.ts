import {
  checkGrowth,
  checkResults,
  deployLongJournals,
  restart,
  SIX_MB,
  SLOW_READS,
  SMALL_LIMIT,
} from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

const CROWDS = [
  { what: "100 of 6 MB", count: 100, plan: SIX_MB },
  { what: "5,000 of 200 kB", count: 5_000, plan: { steps: 2, stepBytes: 100_000 } },
];

export const scenario: Scenario = {
  says: "many suspended journals wake at once and end, with a memory limit of 64 MiB",
  isComparable: true,
  isQuick: false,
  async run(stage) {
    for (const { what, count, plan } of CROWDS) {
      const node = await stage.node({ settings: SMALL_LIMIT });
      const journals = await deployLongJournals(stage, node);
      const ids = await journals.record("suspending", stage.isShort ? count / 10 : count, plan);
      await journals.whenSuspended();
      const idleBytes = await restart(node);
      await journals.setPace(SLOW_READS);

      await journals.wake();

      await checkResults(stage, journals, { what, ids, plan });
      checkGrowth(stage, what, node, idleBytes);
      await Promise.all([journals.stop(), node.dispose()]);
    }
  },
};
