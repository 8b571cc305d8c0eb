import { createEndpointHandler } from "@restatedev/restate-sdk/lambda";
import { AwsMock, functionArn } from "#fixtures/aws-mock";
import { LongJournals } from "#fixtures/long-journals/long-journals";
import { LONG_JOURNAL_SERVICES } from "#fixtures/long-journals/services";
import { until } from "../../harness.ts";
import { MB } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

export const scenario: Scenario = {
  says: "a journal of 3 MB ends on Lambda, and the failure of a longer one names Lambda's limit",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const aws = await AwsMock.start();
    stage.onClose(() => aws.close());
    const services = LONG_JOURNAL_SERVICES;
    aws.functions.set("Long", createEndpointHandler({ services, logger: () => {} }));
    const node = await stage.node({ settings: aws.variables });
    await stage.ask(`${node.admin}/deployments`, { arn: functionArn("Long") });
    const journals = new LongJournals(node);

    const plan = { steps: 3, stepBytes: MB };
    const wrong = await journals.wrongResults([await journals.send("running", plan)], plan);
    stage.check("the shorter journal comes back intact", wrong.length === 0, wrong);

    const id = await journals.send("running", { steps: 10, stepBytes: MB });
    const query = `SELECT last_failure, last_failure_error_code FROM sys_invocation
      WHERE id = '${id}' AND last_failure IS NOT NULL`;
    const headers = { accept: "application/json" };
    let text = "";
    await until(async () => {
      ({ text } = await stage.ask(`${node.admin}/query`, { query }, { headers }));
      return !text.includes("last_failure") && text;
    });
    stage.check("the failure names Lambda's limit", /Lambda.*\d/.test(text), text);
    stage.check("the failure does not blame the connection", !text.includes("RT0010"), text);
  },
};
