import {
  countedAs,
  hasSkippedAll,
  type ReplayProblem,
  type ReplayReport,
} from "#core/api-types/replay-check";
import type { Run } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { readNeeds, STARTED_CALLS_ONLY } from "./deployments/deployment-states.ts";
import { readDeployments } from "./registry.ts";

/** What to replay against which code. */
interface Wanted {
  readonly deployment: string;
  readonly usesHttp1: boolean;
  /** All of the deployment if left out. */
  readonly services?: readonly string[] | undefined;
  readonly ids?: readonly string[] | undefined;
  readonly count: number;
}

/** The node ends its check before. */
const REPLAY_MS_MAX = 120_000;

/** Has a node repeat recorded calls, which reaches the new code as it would for real ones. */
export async function replayOnNode(
  { client, note }: Pick<Run, "client" | "note">,
  body: Readonly<Record<string, unknown>>,
): Promise<ReplayReport> {
  const timeoutMs = Math.max(client.timeoutMs, REPLAY_MS_MAX);
  const request = { method: "POST", body, timeoutMs } as const;
  const report = await client.call<ReplayReport>("/stet/replay", request);
  if (report.unstarted === undefined) note(STARTED_CALLS_ONLY);
  return report;
}

/** Repeats recorded calls with new code; the command reads them over the admin API. */
export async function replayFromHere(
  { client, note }: Pick<Run, "client" | "note">,
  { deployment, usesHttp1, services, ids, count }: Wanted,
): Promise<ReplayReport> {
  const { ReplayTarget, ReplayUnanswered, replayCalls } = await import(
    "#runtime/replay-check/index"
  );
  const refuse = (problem: string) => new OperatorError("DEPLOYMENT_UNREACHABLE", problem);
  const target = await ReplayTarget.open(deployment, usesHttp1).catch((error: Error) => {
    throw refuse(`${deployment} cannot be asked: ${error.message}`);
  });
  try {
    return await replayCalls({
      ...{ target, services, ids, count },
      needs: (await readNeeds({ client, note }, ids))?.needs,
      replaces: await findRegistered(client, deployment),
      ask: (...question) => client.rows(...question),
      onProgress: (done) => note(`${done} calls replayed`),
    });
  } catch (error) {
    throw error instanceof ReplayUnanswered ? refuse(error.message) : error;
  } finally {
    await target.close();
  }
}

/** The deployment at an address. Its query does not count, and most roles do not see it. */
export async function findRegistered(
  client: Run["client"],
  address: string,
): Promise<string | undefined> {
  const plain = (uri = "") => URL.parse(uri)?.href.replace(/\/?(\?.*)?$/, "");
  return (await readDeployments(client)).findLast(({ uri }) => plain(uri) === plain(address))?.id;
}

/** Sums a report up. A check that had to skip all calls has shown nothing, and does not pass. */
export function hasPassed({ note }: Pick<Run, "note">, report: ReplayReport): boolean {
  const { calls, failures, skipped, unstarted = 0, already_failing: old = 0 } = report;
  note(`${calls - failures - old} of ${calls} calls take the same steps`);
  if (unstarted > 0)
    note(`${unstarted} of the calls are still to start, and need only their handler`);
  if (old > 0) note(`${old} of the calls fail without this code, too, and do not count against it`);
  if (skipped > 0)
    note(`${skipped} more were skipped: their journals are too long, or time ran out`);
  return failures === 0 && !hasSkippedAll(report);
}

export function describeReplay(run: Pick<Run, "table">, report: ReplayReport): string {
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
  const title = `${handler}, ${countedAs(kind, count)} such as ${example}${remark}`;
  return `\n${title}\n${problem.replace(/^/gm, "  ")}`;
}
