/** Reports which unfinished calls the changed code would break, before they are retried on it. */

import {
  formatDependentCount,
  REPLAY_NOTICE,
  type ReplayProblem,
  type ReplayReport,
} from "#core/api-types/replay-check";
import { authorizationOf } from "#libraries/endpoint/admin-request";
import { findRegisteredServices } from "#libraries/endpoint/registration";
import type { PartitionScanner } from "#runtime/partition/index";

interface Check {
  /** URL of the admin API. */
  readonly admin: string;
  readonly token?: string | undefined;
  readonly uri: string;
  readonly usesHttp1: boolean;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
}

/**
 * Number of calls to replay: enough to cover each handler, and fast enough to run after every
 * change.
 */
const SAMPLE = 200;
/** Timeout for the check, which delays the retries of failing calls. */
const CHECK_TIMEOUT_MS = 10_000;
/** Timeout for the start of the query process, which those retries need too. */
const START_TIMEOUT_MS = 60_000;
/** The most invocations that the node reads to find an unfinished one. */
const SCANNED_MAX = 5_000;

/**
 * Returns false if the node certainly has no unfinished call. `stet dev` then need not replay or
 * retry any, which saves the start of the query process.
 */
export async function mayHaveUnfinishedCalls(
  scanner: Pick<PartitionScanner, "invocations">,
): Promise<boolean> {
  let count = 0;
  try {
    for await (const rows of scanner.invocations({})) {
      count += rows.length;
      if (count > SCANNED_MAX || rows.some(({ status }) => status !== "completed")) return true;
    }
    return false;
  } catch {
    // A partition has no leader yet, or the node is stopping.
    return true;
  }
}

/**
 * Replays a sample of unfinished calls against the service's new code, and warns of those that
 * would break. Prints nothing if the check itself fails.
 */
export async function replayUnfinishedCalls(check: Check): Promise<void> {
  const { admin, uri, usesHttp1, signal, print, warn } = check;
  const post = (path: string, body: object, timeoutMs: number) =>
    fetch(`${admin}/${path}`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        accept: "application/json",
        ...authorizationOf(check.token),
      },
      body: JSON.stringify(body),
      signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]),
    });
  try {
    // Skip the check for a new project, which has no calls and should not wait for the SQL engine
    // to load.
    if ((await findRegisteredServices(check)).length === 0) return;
    // Start the query process first, so that a slow start does not use up the check's time.
    const query = "SELECT count(*) FROM sys_invocation";
    await (await post("query", { query }, START_TIMEOUT_MS)).arrayBuffer();
    const request = { uri, use_http_11: usesHttp1, unfinished: true, sample: SAMPLE };
    const response = await post("stet/replay", request, CHECK_TIMEOUT_MS);
    if (!response.ok) return;
    const report = (await response.json()) as ReplayReport;
    if (report.failures > 0) for (const line of describe(report)) warn(line);
    else if (report.calls > 0) print(describeSuccess(report));
    if (report.calls > (report.unstarted ?? 0)) print(REPLAY_NOTICE);
  } catch {
    // Skip the check if the service is down again or the node is stopping. `stet dev` still prints
    // any calls that fail later.
  }
}

/** The check stops each handler with a step that cannot match, which only Stet's libraries hide. */
function describeSuccess({ calls }: ReplayReport): string {
  return (
    `Replayed ${calls} unfinished ${calls === 1 ? "call" : "calls"}: this code breaks none. ` +
    "A plain SDK logs the check as errors (570), which you can ignore"
  );
}

function describe({ calls, failures, handlers }: ReplayReport): readonly string[] {
  return [
    `This code would break ${failures} of ${calls} unfinished calls:`,
    ...handlers.flatMap(({ handler, problems }) =>
      problems.map((found) => {
        const { kind, count, example } = found;
        const which = kind === undefined ? count : formatDependentCount(kind, count);
        return `  ${handler}, ${which} such as ${example}: ${how(found)}`;
      }),
    ),
    "  They lose nothing: undo the change, or end a call with `stet invocations kill ID`",
  ];
}

/**
 * Describes a replay problem in one line. A renamed step gets a short text of its own, since the
 * SDK's message for it is a whole paragraph.
 */
function how({ step, recorded, attempted, problem }: ReplayProblem): string {
  const isRenamed =
    recorded?.kind === "run" && attempted?.kind === "run" && recorded.name !== attempted.name;
  if (!isRenamed) return problem.replace(/\s+/g, " ");
  return `step ${step} was run "${recorded.name}", and is now run "${attempted.name}"`;
}
