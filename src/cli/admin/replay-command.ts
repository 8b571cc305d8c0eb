import type { Command } from "commander";
import { adminCommand, type CommandRun, withAction } from "../command.ts";
import { notFound, usageError } from "../operator/operator-error.ts";
import { authFieldOf, type IdTokenFlags, withIdTokenFlags } from "./deployments/id-token-flags.ts";
import { readExtraHeaders, repeated } from "./deployments/pair-flags.ts";
import {
  describeReplay,
  findDeploymentAt,
  replayLocally,
  replayOnNode,
  reportReplayOutcome,
} from "./replay-calls.ts";

interface ReplayOptions extends IdTokenFlags {
  readonly deployment: string;
  readonly replaces?: string;
  readonly completed?: true;
  readonly unfinished?: true;
  readonly service?: readonly string[];
  readonly invocation?: readonly string[];
  readonly sample: string;
  readonly "useHttp1.1"?: true;
  readonly assumeRoleArn?: string;
  readonly extraHeader?: readonly string[];
}

const SAMPLE_MAX = 100_000;

export function replayCommand(): Command {
  const command = adminCommand(
    "replay",
    "check whether new code understands the calls that the old code has begun",
  )
    .requiredOption(
      "--deployment <url>",
      "URL or Lambda ARN of the new code, which need not be registered; or a deployment's id",
    )
    .option(
      "--replaces <url>",
      "URL or id of the deployment that the new code will replace in place; a node then checks, " +
        "with its signature and that deployment's settings",
    )
    .option("--completed", "also replay completed calls, whose code outside steps runs again")
    .option("--unfinished", "leave out completed calls, also those that --invocation names")
    .option("--service <names...>", "only these; all of the deployment if left out")
    .option("--invocation <ids...>", "only these calls")
    .option("--sample <number>", "calls to replay: running ones first, then the latest", "1000")
    .option("--use-http1.1", "for deployments without HTTP/2")
    .option("--assume-role-arn <arn>", "role that the node assumes to call a Lambda function")
    .option(
      "--extra-header <name=value>",
      "header for all requests to the new code; repeatable",
      repeated,
    )
    .addHelpText(
      "after",
      "\nThe handlers get what was recorded and repeat their steps, without running any function" +
        "\nin ctx.run. Code outside steps does run, so a call without steps is never replayed." +
        "\nExits with 1 if a handler takes another step, or if a queued or delayed call, a" +
        "\nschedule or a subscription would lose its handler.",
    );
  return withAction<ReplayOptions>(withIdTokenFlags(command), replay);
}

async function replay(run: CommandRun<ReplayOptions>): Promise<0 | 1> {
  const count = Number(run.options.sample);
  if (!Number.isInteger(count) || count < 1 || count > SAMPLE_MAX) {
    throw usageError(`--sample takes a number from 1 to ${SAMPLE_MAX}`);
  }
  const { deployment, service: services, invocation: ids, "useHttp1.1": http1 } = run.options;
  const usesHttp1 = http1 === true;
  const headers = readExtraHeaders(run.options.extraHeader);
  const { completed, unfinished = !completed && ids === undefined } = run.options;
  if (completed && unfinished) throw usageError("Give either --completed or --unfinished");
  const replaces = await findReplaced(run);
  const target = nodeTargetOf(run.options, headers);
  const local = { deployment, services, ids, usesHttp1, headers, count };
  const choice = { services, invocations: ids, sample: count, replaces, unfinished };
  const report =
    target === undefined
      ? await replayLocally(run, { ...local, withCompleted: !unfinished })
      : await replayOnNode(run, { ...target, ...choice });
  run.report(report, () => describeReplay(run, report));
  const hasPassed = reportReplayOutcome(run, report);
  const { unknown_invocations: unknown } = report;
  if (unknown !== undefined) {
    throw notFound(
      `These calls were not found, and so not checked: ${unknown.join(", ")}`,
      'See the ids with "stet invocations list --all"',
    );
  }
  const unchecked = report.has_more ? 0 : new Set(ids).size - report.calls - report.skipped;
  if (unchecked <= 0) return hasPassed ? 0 : 1;
  run.note(
    `NOT checked: ${unchecked} of the named calls. A call is left out if it has ended and has ` +
      "no step, journal or handler, or if --service does not name its service",
  );
  return 1;
}

/** Returns the id of the deployment that `--replaces` names. */
async function findReplaced({ client, options: { replaces } }: CommandRun<ReplayOptions>) {
  if (replaces === undefined || replaces.startsWith("dp_")) return replaces;
  const id = URL.canParse(replaces) ? await findDeploymentAt(client, replaces) : undefined;
  if (id !== undefined) return id;
  throw notFound(
    `No deployment is registered at "${replaces}", so nothing was checked`,
    'Give --replaces an address or id that "stet deployments list" shows',
  );
}

/**
 * Returns the fields that tell a node where the new code is, or undefined if this process can call
 * it. Only the nodes have the signing key, cloud credentials and the headers of a deployment.
 */
function nodeTargetOf(options: ReplayOptions, additional_headers: object | undefined) {
  const { deployment, assumeRoleArn, "useHttp1.1": http1 } = options;
  const auth = authFieldOf(options);
  if (deployment.startsWith("dp_")) {
    if ((auth ?? additional_headers ?? assumeRoleArn ?? http1) === undefined) return { deployment };
    throw usageError(
      `${deployment} is called as it was registered. To use other settings, give its address`,
    );
  }
  if (deployment.startsWith("arn:"))
    return { arn: deployment, assume_role_arn: assumeRoleArn, auth, additional_headers };
  if (!deployment.includes("://"))
    throw usageError(
      "--deployment takes a URL such as http://new:9080, a Lambda ARN or an id dp_…",
    );
  if ((auth ?? options.replaces) === undefined) return undefined;
  return { uri: deployment, use_http_11: http1, auth, additional_headers };
}
