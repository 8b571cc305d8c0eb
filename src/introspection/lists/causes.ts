import { createHash } from "node:crypto";
import type { Cause, StateCounts } from "#console/list-types";
import { printWord, type State } from "#filter-words";
import { quote } from "../engine/query-engine.ts";
import { IS_UNFINISHED } from "./conditions.ts";
import { DIFFERS } from "./problem.ts";
import { type Row, type RowSource, textOrNull, timeBefore, timeOf } from "./row-source.ts";
import { MINUTE_MS, type Steps, spread } from "./timeline.ts";

const CAUSES_MAX = 200;
const IDS_MAX = 3;
const DAY_MS = 24 * 3_600_000;
const FINGERPRINT_CHARACTERS = 12;
/** Most urgent first. */
const ORDER = ["failing", "paused", "waiting", "queued", "failed"] as const;

/** What a summary knows before it looks for causes. */
export interface Known {
  readonly counts: StateCounts;
  /** Ids of deployments. */
  readonly removed: readonly string[];
  readonly hour: Steps;
}

/** Invocations that fail, failed in the last day, or wait for others, grouped by what it is. */
export async function findCauses(
  source: RowSource,
  { counts, removed, hour }: Known,
): Promise<readonly Cause[]> {
  // All that came before the hour are in the minute before it.
  const minutes = `histogram(greatest(epoch_ms(since) // ${MINUTE_MS}, ${hour.first - 1}))`;
  const grouped = `count(*) AS count, epoch_ms(min(last)) AS first, epoch_ms(max(last)) AS last,
    epoch_ms(min(next_retry_at)) AS next_try, max_by(id, last, ${IDS_MAX}) AS ids,
    epoch_ms(min(since)) AS since, map_keys(${minutes}) AS minutes,
    map_values(${minutes}) AS arrivals`;
  const hasAny = (states: readonly State[]) => states.some((state) => (counts[state] ?? 0) > 0);
  const rows = (last: string) => `
    SELECT state, target_service_name AS service, target_handler_name AS handler,
      last_failure_related_command_name AS step, problem, error, next_retry_at, id,
      pinned_deployment_id AS deployment, ${last} AS last,
      coalesce(completed_at, failing_since, modified_at) AS since
    FROM ${source.table}`;
  const isRemoved =
    removed.length === 0
      ? "false"
      : `coalesce(deployment IN (${removed.map(quote).join()}), false)`;
  const failing = !hasAny(["failing", "paused", "failed"])
    ? []
    : await source.read(`
      SELECT * FROM (SELECT state, service, handler, step, problem, ${grouped},
        CASE WHEN min(error) = max(error) THEN min(error) END AS error,
        CASE WHEN bool_and(${isRemoved}) THEN max(deployment) END AS deployment FROM (
        ${rows("coalesce(last_start_at, modified_at)")} WHERE state IN ('failing', 'paused')
        UNION ALL
        ${rows("completed_at")} WHERE state = 'failed' AND completed_at > ${timeBefore(DAY_MS)})
      GROUP BY ALL) ORDER BY state = 'failed', count DESC LIMIT ${CAUSES_MAX}`);
  const queued = !hasAny(["queued"])
    ? []
    : await source.read(`
    SELECT 'queued' AS state, waiting.*, holder.handler, holder.id AS holder
    FROM (SELECT target_service_name AS service, target_service_key AS service_key, ${grouped}
      FROM (SELECT *, coalesce(inboxed_at, created_at) AS last, last AS since
        FROM ${source.table} WHERE status = 'pending' AND target_service_key IS NOT NULL)
      GROUP BY ALL ORDER BY count DESC LIMIT ${CAUSES_MAX}) AS waiting
    LEFT JOIN (SELECT target_service_name AS service, target_service_key AS service_key,
        any_value(target_handler_name) AS handler, any_value(id) AS id FROM ${source.table}
      WHERE ${IS_UNFINISHED} AND holds_key GROUP BY ALL) AS holder USING (service, service_key)`);
  // While its attempt goes on, its code is there.
  const stranded =
    removed.length === 0 || !hasAny(["waiting"])
      ? []
      : await source.read(`
    SELECT state, service, handler, deployment, ${grouped}
    FROM (${rows("modified_at")} WHERE status = 'suspended'
      AND ${isRemoved})
    GROUP BY ALL ORDER BY count DESC LIMIT ${CAUSES_MAX}`);
  return [...failing, ...stranded, ...queued]
    .map((row) => causeOf(row, hour))
    .sort((left, right) => urgencyOf(left) - urgencyOf(right) || right.count - left.count)
    .slice(0, CAUSES_MAX);
}

function urgencyOf({ state }: Cause): number {
  return ORDER.indexOf(state);
}

function itemsOf(list: unknown): readonly unknown[] {
  return (list as { readonly items: readonly unknown[] }).items;
}

/** Failures of each minute; of others, how many had come by its end. */
function historyOf(row: Row, hour: Steps): readonly number[] {
  const arrivals = itemsOf(row["arrivals"]);
  const rows = itemsOf(row["minutes"]).map((step, index) => ({ step, count: arrivals[index] }));
  const counts = spread(rows, { ...hour, first: hour.first - 1, length: hour.length + 1 });
  let sum = 0;
  return (row["state"] === "failed" ? counts : counts.map((count) => (sum += count))).slice(1);
}

function causeOf(row: Row, hour: Steps): Cause {
  // The statements find no others.
  const state = row["state"] as Cause["state"];
  const service = String(row["service"]);
  const handler = textOrNull(row["handler"]);
  const key = textOrNull(row["service_key"]);
  const step = textOrNull(row["step"]);
  const problem = textOrNull(row["problem"]);
  const deployment = textOrNull(row["deployment"]);
  const isStranded = state === "waiting";
  const parts = [state, service, key ?? handler, step, problem];
  if (isStranded) parts.push(deployment);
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
    step,
    message: textOrNull(row["error"]) ?? problem,
    lost_deployment: deployment,
    held_by: textOrNull(row["holder"]),
    since: timeOf(row["since"]) ?? "",
    history: historyOf(row, hour),
    // The admin API knows earlier counts, and judges by them.
    trend: "steady",
    first_at: timeOf(row["first"]) ?? "",
    last_at: timeOf(row["last"]) ?? "",
    next_try_at: timeOf(row["next_try"]),
    ids: itemsOf(row["ids"]).map(String),
    show: [
      state,
      printWord("service", [service]),
      ...(key === null ? [] : [printWord("key", [key])]),
      ...(key !== null || handler === null ? [] : [printWord("handler", [handler])]),
      ...(isStranded ? [printWord("deployment", [deployment ?? ""])] : []),
      ...(step === null ? [] : [printWord("step", [step])]),
      ...(problem === null ? [] : [printError(problem)]),
      ...(state === "failed" ? ["ended-since:1d"] : []),
    ].join(" "),
  };
}

/** What differs between invocations may be anything. */
function printError(problem: string): string {
  const parts = problem.split(DIFFERS).map((part) => printWord(undefined, [part]));
  return `error:${parts.join("*")}`;
}
