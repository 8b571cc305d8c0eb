import { createHash } from "node:crypto";
import type { ProblemCause, StateCounts } from "#core/api-types/lists";
import { type InvocationDisplayState, printFilterWord } from "#core/filter-words/index";
import { quoteSqlString } from "../engine/query-engine.ts";
import { HAS_OWN_RESULT_SQL } from "./conditions.ts";
import { VARIABLE_PART_MARK } from "./problem.ts";
import {
  formatTimeOrNull,
  type InvocationRowSource,
  type Row,
  readCachedPerState,
  textOrNull,
  timestampSql,
} from "./row-source.ts";
import { MINUTE_MS, sumByBucket, type TimeBuckets } from "./timeline.ts";

const CAUSES_MAX = 200;
const IDS_MAX = 3;
const DAY_MS = 24 * 3_600_000;
/**
 * Failed invocations of this recent period are cached separately from older ones, because a lagging
 * replica may still report more of them.
 */
const FRESH_MS = 5 * MINUTE_MS;
/** The states in which an invocation may hold the lock of its object key, the most likely first. */
const HOLDING = ["running", "waiting", "failing", "queued", "paused"] as const;
const FINGERPRINT_CHARACTERS = 12;
/**
 * The order in which causes of problems are listed, by the state of their invocations: most urgent
 * first.
 */
const ORDER = ["failing", "paused", "waiting", "queued", "failed"] as const;

/** Data that the invocation summary has already computed, and passes to `findProblemCauses`. */
export interface ProblemCauseInputs {
  readonly counts: StateCounts;
  /** The ids of removed deployments. */
  readonly removed: readonly string[];
  readonly hour: TimeBuckets;
}

/**
 * Finds the invocations that are failing, paused or stuck, or that failed in the last day, and
 * groups them by cause.
 */
export async function findProblemCauses(
  source: InvocationRowSource,
  { counts, removed, hour }: ProblemCauseInputs,
): Promise<readonly ProblemCause[]> {
  // The histogram has one bucket per minute of the last hour. All older invocations go into one
  // extra bucket before them.
  const minutes = `histogram(greatest(epoch_ms(since) // ${MINUTE_MS}, ${hour.first - 1}))`;
  const grouped = `count(*) AS count, epoch_ms(min(last)) AS first, epoch_ms(max(last)) AS last,
    epoch_ms(min(next_retry_at)) AS next_try, max_by(id, last, ${IDS_MAX}) AS ids,
    epoch_ms(min(since)) AS since, map_keys(${minutes}) AS minutes,
    map_values(${minutes}) AS arrivals`;
  const hasAny = (states: readonly InvocationDisplayState[]) =>
    states.some((state) => (counts[state] ?? 0) > 0);
  const rows = (last: string) => `
    SELECT state, target_service_name AS service, target_handler_name AS handler,
      last_failure_related_command_name AS step, problem, error, next_retry_at, id,
      pinned_deployment_id AS deployment, ${last} AS last,
      coalesce(completed_at, failing_since, modified_at) AS since
    FROM ${source.table}`;
  const isRemoved =
    removed.length === 0
      ? "false"
      : `coalesce(deployment IN (${removed.map(quoteSqlString).join()}), false)`;
  const byError = (last: string, where: string) => `
    SELECT state, service, handler, step, problem, ${grouped},
      CASE WHEN min(error) = max(error) THEN min(error) END AS error,
      CASE WHEN bool_and(${isRemoved}) THEN max(deployment) END AS deployment
    FROM (${rows(last)} WHERE ${where}) GROUP BY ALL ORDER BY count DESC LIMIT ${CAUSES_MAX}`;
  const failing = await readCachedPerState(
    source,
    { name: "causes", states: (["failing", "paused"] as const).filter((state) => hasAny([state])) },
    (isInState) => byError("coalesce(last_start_at, modified_at)", isInState),
  );
  const failed = await readFailed(source, hour, (where) => byError("completed_at", where));
  const queued = !hasAny(["queued"])
    ? []
    : await source.readAfter(
        "queued",
        "queues",
        `SELECT 'queued' AS state, target_service_name AS service,
          target_service_key AS service_key, scope, ${grouped}
        FROM (SELECT *, coalesce(inboxed_at, created_at) AS last, last AS since
          FROM ${source.table} WHERE status = 'pending' AND target_service_key IS NOT NULL)
        GROUP BY ALL ORDER BY count DESC LIMIT ${CAUSES_MAX}`,
      );
  // Only suspended invocations are stranded when their deployment is removed. An attempt that is
  // already running can continue.
  const stranded =
    removed.length === 0 || !hasAny(["waiting"])
      ? []
      : await source.readAfter(
          "waiting",
          "stranded",
          `
    SELECT state, service, handler, deployment, ${grouped}
    FROM (${rows("modified_at")} WHERE status = 'suspended'
      AND ${isRemoved})
    GROUP BY ALL ORDER BY count DESC LIMIT ${CAUSES_MAX}`,
        );
  return [...failing, ...failed, ...stranded, ...(await withHolders(source, queued, counts))]
    .map((row) => causeOf(row, hour))
    .sort((left, right) => urgencyOf(left) - urgencyOf(right) || right.count - left.count)
    .slice(0, CAUSES_MAX);
}

/**
 * Reads the invocations that failed in the last day. Recent and older failures are cached
 * separately, so a new failure causes only the last minutes to be read again.
 */
async function readFailed(
  source: InvocationRowSource,
  hour: TimeBuckets,
  sqlOf: (where: string) => string,
): Promise<readonly Row[]> {
  const nowMs = (hour.first + hour.length - 1) * MINUTE_MS;
  const [from, fresh] = [timestampSql(nowMs - DAY_MS), timestampSql(nowMs - FRESH_MS)];
  const since = (time: string) =>
    `state = 'failed' AND ${HAS_OWN_RESULT_SQL} AND completed_at > ${time}`;
  const earlier = sqlOf(`${since(from)} AND completed_at <= ${fresh}`);
  const rows = [
    ...(await source.readAfter("no longer failed", "failed earlier", earlier)),
    ...(await source.readAfter("failed", "failed lately", sqlOf(since(fresh)))),
  ];
  const byCause = Map.groupBy(rows, ({ service, handler, step, problem }) =>
    JSON.stringify([service, handler, step, problem]),
  );
  return [...byCause.values()].map((parts) => parts.reduce(joinFailed));
}

function joinFailed(earlier: Row, later: Row): Row {
  const both = (name: string) => [...itemsOf(later[name]), ...itemsOf(earlier[name])];
  const same = (name: string) => (earlier[name] === later[name] ? later[name] : null);
  return {
    ...earlier,
    count: Number(earlier["count"]) + Number(later["count"]),
    last: later["last"],
    ids: { items: both("ids").slice(0, IDS_MAX) },
    minutes: { items: both("minutes") },
    arrivals: { items: both("arrivals") },
    error: same("error"),
    deployment: earlier["deployment"] && later["deployment"],
  };
}

/**
 * Adds to each row, which describes the queue of one object key, the invocation that holds the
 * key's lock.
 */
async function withHolders(
  source: InvocationRowSource,
  queues: readonly Row[],
  counts: StateCounts,
): Promise<readonly Row[]> {
  const nameOf = ({ scope, service, service_key }: Row) =>
    `${scope ?? ""}/${service}/${service_key}`;
  const holders = new Map<string, Row>();
  for (const state of HOLDING) {
    const lacking = queues.filter((queue) => !holders.has(nameOf(queue)));
    if (lacking.length === 0 || counts[state] === undefined) continue;
    const keys = lacking.map((queue) => quoteSqlString(String(queue["service_key"]))).sort();
    const sql = `
      SELECT target_service_name AS service, target_service_key AS service_key, scope,
        target_handler_name AS handler, id AS holder FROM ${source.table}
      WHERE state = '${state}' AND holds_key AND target_service_key IN (${keys.join()})`;
    const rows = await source.readAfter(state, `holders ${state}`, sql);
    for (const row of rows) holders.set(nameOf(row), row);
  }
  const inScopes = queues.filter(({ scope }) => scope !== null);
  const shared = new Set(inScopes.map((queue) => nameOf({ ...queue, scope: null })));
  return queues.map((queue) => {
    return {
      ...queue,
      ...holders.get(nameOf(queue)),
      is_also_in_scopes: shared.has(nameOf(queue)),
    };
  });
}

function urgencyOf({ state }: ProblemCause): number {
  return ORDER.indexOf(state);
}

function itemsOf(list: unknown): readonly unknown[] {
  return (list as { readonly items: readonly unknown[] }).items;
}

/**
 * Returns a count for each minute: the new failures for the state `failed`, and a running total for
 * other states.
 */
function historyOf(row: Row, hour: TimeBuckets): readonly number[] {
  const arrivals = itemsOf(row["arrivals"]);
  const rows = itemsOf(row["minutes"]).map((step, index) => ({ step, count: arrivals[index] }));
  const counts = sumByBucket(rows, { ...hour, first: hour.first - 1, length: hour.length + 1 });
  let sum = 0;
  return (row["state"] === "failed" ? counts : counts.map((count) => (sum += count))).slice(1);
}

function causeOf(row: Row, hour: TimeBuckets): ProblemCause {
  // The cast is safe: the queries in this file return only these states.
  const state = row["state"] as ProblemCause["state"];
  const service = String(row["service"]);
  const handler = textOrNull(row["handler"]);
  const key = textOrNull(row["service_key"]);
  const scope = textOrNull(row["scope"]);
  const step = textOrNull(row["step"]);
  const problem = textOrNull(row["problem"]);
  const deployment = textOrNull(row["deployment"]);
  const isStranded = state === "waiting";
  const parts = [state, service, key ?? handler, step, problem];
  if (isStranded) parts.push(deployment);
  if (scope !== null) parts.push(scope);
  return {
    state,
    fingerprint: createHash("sha256")
      .update(JSON.stringify(parts))
      .digest("hex")
      .slice(0, FINGERPRINT_CHARACTERS),
    count: Number(row["count"]),
    service,
    handler,
    key,
    ...(scope !== null && { scope }),
    step,
    message: textOrNull(row["error"]) ?? problem,
    lost_deployment: deployment,
    held_by: textOrNull(row["holder"]),
    since: formatTimeOrNull(row["since"]) ?? "",
    history: historyOf(row, hour),
    // This trend is a placeholder. The admin API computes the real trend from the counts that it
    // saw in earlier requests.
    trend: "steady",
    first_at: formatTimeOrNull(row["first"]) ?? "",
    last_at: formatTimeOrNull(row["last"]) ?? "",
    next_try_at: formatTimeOrNull(row["next_try"]),
    ids: itemsOf(row["ids"]).map(String),
    show: [
      state,
      printFilterWord("service", [service]),
      ...(key === null ? [] : [printFilterWord("key", [key])]),
      ...(scope === null ? [] : [printFilterWord("scope", [scope])]),
      ...(row["is_also_in_scopes"] === true ? ["-scope:*"] : []),
      ...(key !== null || handler === null ? [] : [printFilterWord("handler", [handler])]),
      ...(isStranded ? [printFilterWord("deployment", [deployment ?? ""])] : []),
      ...(step === null ? [] : [printFilterWord("step", [step])]),
      ...(problem === null ? [] : [printError(problem)]),
      ...(state === "failed" ? ["ended-since:1d"] : []),
    ].join(" "),
  };
}

/**
 * Returns the `error:` filter for a problem, with a wildcard for each part that differs between
 * invocations.
 */
function printError(problem: string): string {
  // Bulk operations refuse a blank value.
  if (problem.trim() === "") return `error:*${problem === "" ? "" : `"${problem}"`}`;
  const parts = problem.split(VARIABLE_PART_MARK).map((part) => printFilterWord(undefined, [part]));
  return `error:${parts.join("*")}`;
}
