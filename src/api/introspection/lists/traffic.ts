import type { ServiceTraffic, TrafficRoute } from "#core/api-types/overview";
import { UNFINISHED_STATES } from "#core/filter-words/index";
import {
  type InvocationRowSource,
  type Row,
  readCachedPerState,
  textOrNull,
  timestampAgoSql,
} from "./row-source.ts";
import { sumCountsByState } from "./summarize.ts";

const ROUTES_MAX = 300;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/**
 * A call counts as blocked only after queueing this long, since a busy key always has a short
 * queue.
 */
const QUEUED_MS_MAX = 10_000;
/**
 * The columns that identify an edge of the call graph: caller and called service. Restarted
 * invocations count as calls from a client.
 */
const ROUTE = `CASE invoked_by WHEN 'restart_as_new' THEN 'ingress' ELSE invoked_by::VARCHAR END
  AS kind, invoked_by_service_name AS caller, target_service_name AS service`;

/**
 * Returns the call graph: which callers call which service, how often, and how many calls are
 * blocked.
 */
export async function readCallGraph(
  source: InvocationRowSource,
): Promise<Pick<ServiceTraffic, "routes">> {
  const isOld = `modified_at < ${timestampAgoSql(QUEUED_MS_MAX)}`;
  const open = await readCachedPerState(
    source,
    { name: "routes", states: UNFINISHED_STATES },
    (isInState, state) => `
    SELECT ${ROUTE}, state, count(*) AS count,
      count(*) FILTER (${state === "queued" ? isOld : "state IN ('failing', 'paused')"}) AS blocked
    FROM ${source.table} WHERE ${isInState} GROUP BY ALL`,
  );
  const recent = await source.read(`
    SELECT ${ROUTE}, count(*) AS calls, count(*) FILTER (state = 'failed') AS failed
    FROM ${source.table} WHERE created_at > ${timestampAgoSql(MINUTE_MS)} GROUP BY ALL`);
  const earlier = await source.recall(
    "routes",
    `SELECT DISTINCT ${ROUTE} FROM ${source.table} WHERE created_at > ${timestampAgoSql(DAY_MS)}`,
  );
  const byRoute = Map.groupBy([...open, ...recent, ...earlier], ({ kind, caller, service }) =>
    JSON.stringify([service, kind, caller]),
  );
  const routes = [...byRoute]
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([, rows]) => routeOf(rows))
    .sort((left, right) => right.blocked - left.blocked || right.calls - left.calls);
  return { routes: routes.slice(0, ROUTES_MAX) };
}

function routeOf(rows: readonly Row[]): TrafficRoute {
  const sum = (column: string) => rows.reduce((all, row) => all + Number(row[column] ?? 0), 0);
  return {
    // The cast is safe: the queries in this file return only these kinds of caller.
    by: rows[0]?.["kind"] as TrafficRoute["by"],
    from: textOrNull(rows[0]?.["caller"]),
    to: String(rows[0]?.["service"]),
    calls: sum("calls"),
    failed: sum("failed"),
    counts: sumCountsByState(rows.filter(({ state }) => state !== undefined)),
    blocked: sum("blocked"),
  };
}
