import {
  checkGrowth,
  checkResults,
  deployLongJournals,
  MB,
  restart,
} from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

const LONG = { steps: 200, stepBytes: MB };
const SHORT = { steps: 2, stepBytes: 1_000, failsOnce: true };
const NEXT = { steps: 5, stepBytes: MB, failsOnce: true };
const SHORT_CALLS = 50;

export const scenario: Scenario = {
  says: "short calls are served during the replay of 200 MB, which a kill ends",
  isComparable: true,
  isQuick: false,
  async run(stage) {
    const node = await stage.node();
    const journals = await deployLongJournals(stage, node);
    const [id = ""] = await journals.record("suspending", 1, LONG);
    await journals.whenSuspended();
    const idleBytes = await restart(node);
    // The deployment never reads this journal to its end, so all below happens during the replay.
    await journals.setPace({ stallsAtBytes: 100 * MB });
    await journals.wake();
    await journals.until(({ stalledCount }) => stalledCount > 0);

    const sends = Array.from({ length: SHORT_CALLS }, () => journals.send("running", SHORT));
    const ids = await Promise.all(sends);
    await checkResults(stage, journals, { what: "short calls", ids, plan: SHORT });

    await journals.end(id, "kill");
    const result = await journals.result(id);
    stage.check("it ends as killed", /^409 .*killed/i.test(result), result);
    const next = [await journals.send("running", NEXT)];
    await checkResults(stage, journals, { what: "the next long journal", ids: next, plan: NEXT });
    checkGrowth(stage, "in all", node, idleBytes);
  },
};
