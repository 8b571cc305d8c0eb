import type { Command } from "commander";
import { adminCommand, withAction } from "../command.ts";
import { usageError } from "../operator/operator-error.ts";
import { authFieldOf, type IdTokenFlags, withIdTokenFlags } from "./deployments/id-token-flags.ts";
import {
  describeReplay,
  replayLocally,
  replayOnNode,
  reportReplayOutcome,
} from "./replay-calls.ts";

interface ReplayOptions extends IdTokenFlags {
  readonly deployment: string;
  readonly service?: readonly string[];
  readonly invocation?: readonly string[];
  readonly sample: string;
  readonly "useHttp1.1"?: true;
  readonly assumeRoleArn?: string;
}

const SAMPLE_MAX = 100_000;

export function replayCommand(): Command {
  const command = adminCommand(
    "replay",
    "check whether new code understands the calls that the old code has begun",
  )
    .requiredOption(
      "--deployment <url>",
      "URL or Lambda ARN of the new code; it need not be registered",
    )
    .option("--service <names...>", "only these; all of the deployment if left out")
    .option("--invocation <ids...>", "only these calls")
    .option("--sample <number>", "calls to replay: running ones first, then the latest", "1000")
    .option("--use-http1.1", "for deployments without HTTP/2")
    .option("--assume-role-arn <arn>", "role that the node assumes to call a Lambda function")
    .addHelpText(
      "after",
      "\nThe handlers get what was recorded and repeat their steps, without running any function" +
        "\nin ctx.run and without calling anyone. Exits with 1 if one of them takes another step," +
        "\nor if a queued or delayed call, a schedule or a subscription would lose its handler.",
    );
  return withAction<ReplayOptions>(withIdTokenFlags(command), async (run) => {
    const count = Number(run.options.sample);
    if (!Number.isInteger(count) || count < 1 || count > SAMPLE_MAX) {
      throw usageError(`--sample takes a number from 1 to ${SAMPLE_MAX}`);
    }
    const { deployment, service: services, invocation: ids, "useHttp1.1": http1 } = run.options;
    const usesHttp1 = http1 === true;
    const auth = authFieldOf(run.options);
    const isLambda = deployment.startsWith("arn:");
    const address = isLambda
      ? { arn: deployment, assume_role_arn: run.options.assumeRoleArn }
      : { uri: deployment, use_http_11: usesHttp1 };
    // Replay on a node, not locally, if calling the deployment needs cloud credentials, which the
    // nodes have.
    const report =
      isLambda || auth !== undefined
        ? await replayOnNode(run, { ...address, auth, services, invocations: ids, sample: count })
        : await replayLocally(run, { deployment, services, ids, usesHttp1, count });
    run.report(report, () => describeReplay(run, report));
    return reportReplayOutcome(run, report) ? 0 : 1;
  });
}
