import {
  formatDependentCount,
  hasSkippedAllJournals,
  REPLAY_NOTICE,
  type ReplayProblem,
  type ReplayReport,
} from "#core/api-types/replay-check";
import type { CommandRun } from "../command.ts";
import { adviceOnDeploymentStatus, notFound, OperatorError } from "../operator/operator-error.ts";
import {
  OLD_NODE_DEPENDENTS_WARNING,
  readDeploymentDependents,
} from "./deployments/deployment-states.ts";
import { readDeployments, readServices } from "./registry.ts";

/** The calls to replay, and the deployment to replay them against. */
interface LocalReplayOptions {
  readonly deployment: string;
  readonly usesHttp1: boolean;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Defaults to all services of the deployment. */
  readonly services?: readonly string[] | undefined;
  readonly ids?: readonly string[] | undefined;
  readonly count: number;
  readonly withCompleted: boolean;
}

/** Request timeout for a replay. The node's own time limit for the check is shorter. */
const REPLAY_MS_MAX = 120_000;

/**
 * Lets a node replay recorded calls. The node reaches the new code in the same way as for real
 * calls.
 */
export async function replayOnNode(
  { client, note }: Pick<CommandRun, "client" | "note">,
  body: Readonly<Record<string, unknown>>,
): Promise<ReplayReport> {
  const timeoutMs = Math.max(client.timeoutMs, REPLAY_MS_MAX);
  // Nodes up to 0.6.0 replay completed calls unless the request says otherwise.
  const request = { method: "POST", body: { unfinished: true, ...body }, timeoutMs } as const;
  note(REPLAY_NOTICE);
  const report = await client.call<ReplayReport>("/stet/replay", request);
  if (report.unstarted === undefined) note(OLD_NODE_DEPENDENTS_WARNING);
  return report;
}

/**
 * Replays recorded calls against new code from this process, which reads them over the admin API.
 */
export async function replayLocally(
  { client, note }: Pick<CommandRun, "client" | "note">,
  { deployment, usesHttp1, headers, services, ids, count, withCompleted }: LocalReplayOptions,
): Promise<ReplayReport> {
  const { DeploymentStatusError, ReplayTarget, ReplayResponseError, replayCalls } = await import(
    "#runtime/replay-check/index"
  );
  const refuse = (problem: string, cause: unknown) => {
    const { code = "" } = (cause ?? {}) as { readonly code?: string };
    if (!usesHttp1 && ["PROTOCOL_ERROR", "ALPN_MISMATCH"].includes(code))
      return new OperatorError("DEPLOYMENT_SPEAKS_HTTP_1", problem);
    const advice =
      cause instanceof DeploymentStatusError && adviceOnDeploymentStatus(cause, "command");
    return new OperatorError("DEPLOYMENT_UNREACHABLE", problem, advice ? { advice } : {});
  };
  const target = await ReplayTarget.open(deployment, usesHttp1, headers).catch((error: Error) => {
    throw refuse(`${deployment} cannot be asked: ${error.message}`, error);
  });
  try {
    const offered = target.manifest.services.map(({ name }) => name);
    await requireServicesExist(client, services?.filter((name) => !offered.includes(name)) ?? []);
    note(REPLAY_NOTICE);
    return await replayCalls({
      target,
      services,
      ids,
      count,
      withCompleted,
      needs: (await readDeploymentDependents({ client, note }, ids))?.needs,
      replaces: await findDeploymentAt(client, deployment),
      ask: (...query) => client.rows(...query),
      onProgress: (done) => note(`${done} calls replayed`),
    });
  } catch (error) {
    throw error instanceof ReplayResponseError ? refuse(error.message, error.cause) : error;
  } finally {
    await target.close();
  }
}

/** Refuses the names of services that the new code lacks, unless they are registered. */
async function requireServicesExist(
  client: CommandRun["client"],
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const registered = new Set((await readServices(client)).map(({ name }) => name));
  const unknown = names.filter((name) => !registered.has(name));
  if (unknown.length === 0) return;
  throw notFound(
    `There is no service ${unknown.join(", ")}, in the new code or among the registered ones`,
    'See the names with "stet services list"',
  );
}

/**
 * Returns the ID of the deployment registered at an address. The URL's query string is ignored,
 * since most roles cannot see it.
 */
export async function findDeploymentAt(
  client: CommandRun["client"],
  address: string,
): Promise<string | undefined> {
  const plain = (uri = "") => URL.parse(uri)?.href.replace(/\/?(\?.*)?$/, "");
  return (await readDeployments(client)).findLast(({ uri }) => plain(uri) === plain(address))?.id;
}

/**
 * Prints the summary of a report and returns whether the check passed. A check that skipped all
 * calls proves nothing and fails.
 */
export function reportReplayOutcome(
  { note }: Pick<CommandRun, "note">,
  report: ReplayReport,
): boolean {
  const { calls, failures, skipped, unstarted = 0, already_failing: old = 0 } = report;
  note(`${calls - failures - old} of ${calls} calls take the same steps`);
  if (unstarted > 0)
    note(`${unstarted} of the calls have no recorded step, and need only their handler`);
  if (old > 0) note(`${old} of the calls fail without this code, too, and do not count against it`);
  // A node of version 0.4.0 only counts the calls that it skips.
  if (skipped > 0 && report.skipped_calls === undefined)
    note(`Warning: ${skipped} more were NOT checked: their journals are too long, or time ran out`);
  for (const { message } of report.skipped_calls ?? []) note(`Warning: ${message}`);
  if (report.has_more) note("That is a sample: further calls were not checked");
  return failures === 0 && !hasSkippedAllJournals(report);
}

export function describeReplay(run: Pick<CommandRun, "table">, report: ReplayReport): string {
  const { handlers, skipped } = report;
  if (handlers.length === 0) {
    return skipped > 0 ? "No call was replayed" : "There are no calls of these services to replay";
  }
  const table = run.table(
    ["HANDLER", "CALLS", "WOULD FAIL"],
    handlers.map(({ handler, calls, problems }) => [
      handler,
      calls,
      problems.reduce((sum, { count }) => sum + count, 0),
    ]),
  );
  const problems = handlers.flatMap(({ handler, problems: found, already_failing: old = [] }) => [
    ...found.map((each) => describeProblem(handler, each, "")),
    ...old.map((each) => describeProblem(handler, each, ", failing already")),
  ]);
  return [table, ...problems].join("\n");
}

function describeProblem(handler: string, found: ReplayProblem, remark: string): string {
  const { problem, example, count, kind } = found;
  const title = `${handler}, ${formatDependentCount(kind, count)} such as ${example}${remark}`;
  return `\n${title}\n${problem.replace(/^/gm, "  ")}`;
}
