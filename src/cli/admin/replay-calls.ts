import type { ReplayReport } from "../../replay/index.ts";
import type { Run } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";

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
export function replayOnNode(
  { client }: Pick<Run, "client">,
  body: Readonly<Record<string, unknown>>,
): Promise<ReplayReport> {
  const timeoutMs = Math.max(client.timeoutMs, REPLAY_MS_MAX);
  return client.call<ReplayReport>("/stet/replay", { method: "POST", body, timeoutMs });
}

/** Repeats recorded calls with new code; the command reads them over the admin API. */
export async function replayFromHere(
  { client, note }: Pick<Run, "client" | "note">,
  { deployment, usesHttp1, services, ids, count }: Wanted,
): Promise<ReplayReport> {
  const { ReplayTarget, ReplayUnanswered, replayCalls } = await import("../../replay/index.ts");
  const refuse = (problem: string) => new OperatorError("DEPLOYMENT_UNREACHABLE", problem);
  const target = await ReplayTarget.open(deployment, usesHttp1).catch((error: Error) => {
    throw refuse(`${deployment} cannot be asked: ${error.message}`);
  });
  try {
    return await replayCalls({
      ...{ target, services, ids, count },
      ask: (...question) => client.rows(...question),
      onProgress: (done) => note(`${done} calls replayed`),
    });
  } catch (error) {
    throw error instanceof ReplayUnanswered ? refuse(error.message) : error;
  } finally {
    await target.close();
  }
}

/** Sums a report up. A check that had to skip all calls has shown nothing, and does not pass. */
export function hasPassed({ note }: Pick<Run, "note">, report: ReplayReport): boolean {
  const { calls, failures, skipped } = report;
  note(`${calls - failures} of ${calls} calls take the same steps`);
  if (skipped > 0)
    note(`${skipped} more were skipped: their journals are too long, or time ran out`);
  return failures === 0 && (calls > 0 || skipped === 0);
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
  const problems = handlers.flatMap(({ handler, problems: found }) =>
    found.map(
      ({ problem, example, count }) =>
        `\n${handler}, ${count} ${count === 1 ? "call" : "calls"} such as ${example}\n` +
        problem.replace(/^/gm, "  "),
    ),
  );
  return [table, ...problems].join("\n");
}
