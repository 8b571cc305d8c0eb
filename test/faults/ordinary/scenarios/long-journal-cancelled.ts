import { deployLongJournals, oversizePlan } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

export const scenario: Scenario = {
  says: "a handler with a journal of 150 MB fails once, suspends, and sees its cancellation",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const journals = await deployLongJournals(stage, await stage.node());
    const plan = { ...oversizePlan(stage), failsOnce: true };
    const [id = ""] = await journals.record("suspending", 1, plan);
    await journals.whenSuspended();

    await journals.end(id, "cancel");

    const result = await journals.result(id);
    const { failures, cancellations, repeatedSteps, damagedSteps } = await journals.report();
    stage.check("it ends as cancelled", /^409 .*cancelled/i.test(result), result);
    stage.check("the handler has failed once", failures === 1, failures);
    stage.check("the handler sees the cancellation", cancellations === 1, cancellations);
    stage.check("all steps come back intact", damagedSteps === 0, damagedSteps);
    stage.check("no step runs twice", repeatedSteps === 0, repeatedSteps);
  },
};
