import { hash } from "node:crypto";
import type { CountSeries, InvocationList, SelectedInvocationIdPage } from "#core/api-types/lists";
import type {
  FilterTerm,
  InvocationIdsQuery,
  InvocationListQuery,
  InvocationSortOrder,
} from "#core/filter-words/index";
import { QueryError } from "../query-error.ts";
import { bulkOperationFilterSql, invocationFilterSql } from "./conditions.ts";
import { listedInvocationColumnsSql, toListedInvocation } from "./invocation-line.ts";
import {
  formatTimeOrNull,
  type InvocationRowSource,
  type Row,
  timestampSql,
} from "./row-source.ts";

/**
 * The size that an entry counts with if its journal's size is unknown. It is more than most entries
 * have, so that such a journal ranks ahead of those that are known to be small.
 */
const ASSUMED_ENTRY_BYTES = 16 * 1024;

type Order = readonly [value: string, order: "ASC" | "DESC"];
/** The sort expression and direction for each sort order. */
const ORDERS: Readonly<Record<Exclude<InvocationSortOrder, "longest">, Order>> = {
  newest: ["epoch_us(created_at)", "DESC"],
  oldest: ["epoch_us(created_at)", "ASC"],
  changed: ["epoch_us(modified_at)", "DESC"],
  tries: ["coalesce(retry_count, 0)::BIGINT", "DESC"],
  journal: [
    `coalesce(journal_bytes::BIGINT, coalesce(journal_size, 0)::BIGINT * ${ASSUMED_ENTRY_BYTES})`,
    "DESC",
  ],
};
/**
 * The timestamp column behind each sort order by time. A condition on the plain column lets DuckDB
 * skip blocks outside the range.
 */
const TIMES: Readonly<Partial<Record<InvocationSortOrder, string>>> = {
  newest: "created_at",
  oldest: "created_at",
  changed: "modified_at",
};
const BARS_MAX = 60;
const BAR_MS_MIN = 1_000;
/**
 * A cursor has the sort value, the row key and, for the order `longest`, the time at which the
 * first page was requested.
 */
const CURSOR = /^(-?\d{1,19})\.(\d{1,20})(?:\.(\d{1,15}))?$/;

/** Returns a page of the invocations that match the filter, with counts over all matches. */
export async function listInvocations(
  source: InvocationRowSource,
  query: InvocationListQuery,
): Promise<Omit<InvocationList, "as_of" | "indexing">> {
  const { terms, sort, after, limit } = query;
  const atMs = momentOf(after);
  const { count, states, over_time } = await countMatches(source, terms);
  const read = (bound: string) => readPage(source, query, { atMs, bound });
  // For a text search in inputs and results, first try to fill the page from the newest time range
  // alone. Otherwise DuckDB would join all rows with all search matches.
  const isBounded = sort === "newest" && after === undefined && hasSearch(source);
  const bound = isBounded ? boundOfNewest(over_time, limit + 1) : undefined;
  const newest = bound === undefined ? [] : await read(bound);
  const rows = newest.length > limit ? newest : await read("true");
  const shown = rows.slice(0, limit);
  const last = rows.length > limit ? shown.at(-1) : undefined;
  const [all = {}] = await source.read(`SELECT count(*) AS total FROM ${source.table}`);
  return {
    invocations: shown.map((row) => toListedInvocation(row)),
    next_page: last === undefined ? null : nextPage(last, sort === "longest" ? atMs : undefined),
    count,
    total: Number(all["total"]),
    states,
    over_time: after === undefined ? over_time : null,
  };
}

function hasSearch({ found }: InvocationRowSource): boolean {
  return found !== undefined && found.size > 0;
}

/** Reads a page, plus an extra row that shows whether more follow. */
function readPage(
  source: InvocationRowSource,
  { terms, sort, after, limit }: InvocationListQuery,
  { atMs, bound }: { readonly atMs: number; readonly bound: string },
): Promise<readonly Row[]> {
  const [value, order] = orderOf(sort, atMs);
  const behind = after === undefined ? "true" : conditionBehind(sort, after);
  const first = (where: string) => `FROM ${source.table} WHERE ${where} AND ${bound}
    ORDER BY ${TIMES[sort] ?? value} ${order} NULLS LAST, row_key LIMIT ${limit + 1}`;
  const matching = first(`${invocationFilterSql(terms, source.found)} AND ${behind}`);
  // Find the page's keys first. After a join, the engine would read all columns of all rows before
  // it sorts them.
  const narrowed = first(`payload_key IN (SELECT payload_key ${matching})`);
  const rows = hasSearch(source) ? narrowed : matching;
  return source.read(
    `SELECT ${listedInvocationColumnsSql()}, ${value} AS place, row_key::VARCHAR AS name ${rows}`,
  );
}

/**
 * Returns an SQL condition on `created_at` for a recent time range that holds at least `count`
 * matching invocations, according to their histogram.
 */
function boundOfNewest(bars: CountSeries | null, count: number): string | undefined {
  if (bars === null) return undefined;
  let sum = 0;
  const bar = bars.counts.findLastIndex((each) => {
    sum += each;
    return sum >= count;
  });
  if (bar < 0) return undefined;
  return `created_at >= ${timestampSql(Date.parse(bars.from) + bar * bars.step_ms)}`;
}

/**
 * Counts the matches by state and over time. It also counts states that the filter excludes, since
 * the console offers them.
 */
async function countMatches(
  source: InvocationRowSource,
  terms: readonly FilterTerm[],
): Promise<Pick<InvocationList, "count" | "states" | "over_time">> {
  const { state: ofState = [], other = [] } = Object.groupBy(terms, ({ field }) =>
    field === "state" ? "state" : "other",
  );
  const rows = await source.recall(
    // The terms may list thousands of ids, which the cache should not keep.
    `count ${hash("sha256", JSON.stringify(terms))}`,
    `
    WITH matches AS MATERIALIZED (
      SELECT state, epoch_us(created_at) AS us FROM ${source.table}
      WHERE ${invocationFilterSql(other, source.found)}),
    span AS (
      SELECT min(us) AS first,
        greatest(${BAR_MS_MIN}, (max(us) - min(us)) // ${BARS_MAX * 1_000} + 1) AS step_ms
      FROM matches WHERE ${invocationFilterSql(ofState)})
    SELECT state::VARCHAR AS name, bar, count, first // 1000 AS first, step_ms FROM (
      SELECT state, count(*) AS count,
        CASE WHEN ${invocationFilterSql(ofState)} THEN (us - first) // (step_ms * 1000) END AS bar
      FROM matches, span GROUP BY ALL), span ORDER BY name`,
  );
  const states: Record<string, number> = {};
  const bars: number[] = [];
  for (const { name, bar, count } of rows) {
    states[String(name)] = (states[String(name)] ?? 0) + Number(count);
    if (bar !== null) bars[Number(bar)] = (bars[Number(bar)] ?? 0) + Number(count);
  }
  const counts = Array.from(bars, (count) => count ?? 0);
  const [{ first, step_ms } = {}] = rows;
  const over_time = { from: formatTimeOrNull(first) ?? "", step_ms: Number(step_ms), counts };
  const count = counts.reduce((sum, each) => sum + each, 0);
  return { count, states, over_time: count === 0 ? null : over_time };
}

/**
 * Returns a page of the ids of matching invocations, oldest first. Thousands of ids cost no more
 * than one page of full rows.
 */
export async function listInvocationIds(
  source: InvocationRowSource,
  { after, limit, ...query }: InvocationIdsQuery,
): Promise<SelectedInvocationIdPage> {
  const behind = after === undefined ? "true" : conditionBehind("oldest", after);
  const rows = await source.read(`
    SELECT id, ${ORDERS.oldest[0]} AS place, row_key::VARCHAR AS name
    FROM ${source.table} WHERE ${bulkOperationFilterSql(query, source)} AND ${behind}
    ORDER BY created_at ASC NULLS LAST, row_key LIMIT ${limit + 1}`);
  const last = rows.length > limit ? rows[limit - 1] : undefined;
  return {
    ids: rows.slice(0, limit).map((row) => String(row["id"])),
    next_page: last === undefined ? null : nextPage(last),
  };
}

/**
 * Returns the sort expression and direction. Running invocations get longer between pages, so all
 * pages of `longest` use the duration at the time of the first page.
 */
export function orderOf(sort: InvocationSortOrder, atMs: number): Order {
  if (sort !== "longest") return ORDERS[sort];
  const until = `least(coalesce(epoch_ms(completed_at), ${atMs}), ${atMs})`;
  return [`coalesce(${until} - epoch_ms(running_at), -1)`, "DESC"];
}

function nextPage({ place: sortValue, name }: Row, atMs?: number): string {
  return `${sortValue}.${name}${atMs === undefined ? "" : `.${atMs}`}`;
}

function momentOf(after = ""): number {
  return Number(CURSOR.exec(after)?.[3] ?? Date.now());
}

function conditionBehind(sort: InvocationSortOrder, after: string): string {
  const [, sortValue, rowKey] = CURSOR.exec(after) ?? [];
  if (sortValue === undefined || rowKey === undefined) {
    throw new QueryError("QUERY_INVALID", "after: it is no next_page");
  }
  const [value, order] = orderOf(sort, momentOf(after));
  const column = TIMES[sort];
  const [left, right] =
    column === undefined ? [value, sortValue] : [column, `make_timestamptz(${sortValue})`];
  const sign = order === "DESC" ? "<" : ">";
  return `(${left} ${sign} ${right} OR (${left} = ${right} AND row_key > ${rowKey}::UBIGINT))`;
}
