import type { IdPage, InvocationList, OverTime, StateCounts } from "#console/list-types";
import type { IdsQuestion, ListQuestion, Sort, Term } from "#filter-words";
import { QueryError } from "../query-error.ts";
import { conditionOn } from "./conditions.ts";
import { factsSql, lineOf } from "./invocation-line.ts";
import { type Row, type RowSource, timeOf } from "./row-source.ts";

type Order = readonly [value: string, order: "ASC" | "DESC"];
/** What a list is ordered by, and which end comes first. */
const ORDERS: Readonly<Record<Exclude<Sort, "longest">, Order>> = {
  newest: ["epoch_us(created_at)", "DESC"],
  oldest: ["epoch_us(created_at)", "ASC"],
  changed: ["epoch_us(modified_at)", "DESC"],
  tries: ["coalesce(retry_count, 0)::BIGINT", "DESC"],
};
/** The same columns as they are, so that the engine skips what lies elsewhere. */
const TIMES: Readonly<Partial<Record<Sort, string>>> = {
  newest: "created_at",
  oldest: "created_at",
  changed: "modified_at",
};
const BARS_MAX = 60;
const BAR_MS_MIN = 1_000;
/** Place in the order, row, and for some orders when the first page was asked for. */
const CURSOR = /^(-?\d{1,19})\.(\d{1,20})(?:\.(\d{1,15}))?$/;

/** Invocations that match, page by page, each in one line. */
export async function listInvocations(
  source: RowSource,
  { terms, sort, after, limit }: ListQuestion,
): Promise<Omit<InvocationList, "as_of" | "indexing" | "searches_payloads">> {
  const where = conditionOn(terms, source.found);
  const atMs = momentOf(after);
  const [value, order] = orderOf(sort, atMs);
  const behind = after === undefined ? "true" : conditionBehind(sort, after);
  const rows = await source.read(`
    SELECT ${factsSql()}, ${value} AS place, row_key::VARCHAR AS name
    FROM ${source.table} WHERE ${where} AND ${behind}
    ORDER BY ${TIMES[sort] ?? value} ${order} NULLS LAST, row_key LIMIT ${limit + 1}`);
  const shown = rows.slice(0, limit);
  const last = rows.length > limit ? shown.at(-1) : undefined;
  const name = JSON.stringify(terms);
  const { counts, states } = await countByState(source, terms);
  const [all = {}] = await source.read(`SELECT count(*) AS total FROM ${source.table}`);
  return {
    invocations: shown.map((row) => lineOf(row)),
    next_page: last === undefined ? null : nextPage(last, sort === "longest" ? atMs : undefined),
    count: Number(counts["count"]),
    total: Number(all["total"]),
    states,
    over_time: after === undefined ? await countOverTime(source, { name, where, counts }) : null,
  };
}

/** Counts all states, also those that the words leave out: pages offer them. */
async function countByState(
  source: RowSource,
  terms: readonly Term[],
): Promise<{ readonly counts: Row; readonly states: StateCounts }> {
  const { state: ofState = [], other = [] } = Object.groupBy(terms, ({ field }) =>
    field === "state" ? "state" : "other",
  );
  const rows = await source.recall(
    `count ${JSON.stringify(terms)}`,
    `
    SELECT state::VARCHAR AS name, ${conditionOn(ofState)} AS is_shown, count(*) AS count,
      epoch_ms(min(created_at)) AS first, epoch_ms(max(created_at)) AS last
    FROM ${source.table} WHERE ${conditionOn(other, source.found)} GROUP BY state ORDER BY state`,
  );
  const shown = rows.filter((row) => row["is_shown"] === true);
  const all = (name: string) => shown.map((row) => Number(row[name]));
  const count = all("count").reduce((sum, each) => sum + each, 0);
  const span = count > 0 && { first: Math.min(...all("first")), last: Math.max(...all("last")) };
  const states = Object.fromEntries(rows.map((row) => [row["name"], Number(row["count"])]));
  return { counts: { count, ...span }, states };
}

/** Ids of those that match, the oldest first: a page of thousands costs no more than a list. */
export async function listIds(
  source: RowSource,
  { terms, after, limit }: IdsQuestion,
): Promise<IdPage> {
  const behind = after === undefined ? "true" : conditionBehind("oldest", after);
  const rows = await source.read(`
    SELECT id, ${ORDERS.oldest[0]} AS place, row_key::VARCHAR AS name
    FROM ${source.table} WHERE ${conditionOn(terms, source.found)} AND ${behind}
    ORDER BY created_at ASC NULLS LAST, row_key LIMIT ${limit + 1}`);
  const last = rows.length > limit ? rows[limit - 1] : undefined;
  return {
    ids: rows.slice(0, limit).map((row) => String(row["id"])),
    next_page: last === undefined ? null : nextPage(last),
  };
}

/**
 * What is under way takes longer with each page that is read: all pages compare how long it had
 * taken when the first was asked for.
 */
function orderOf(sort: Sort, atMs: number): Order {
  if (sort !== "longest") return ORDERS[sort];
  const until = `least(coalesce(epoch_ms(completed_at), ${atMs}), ${atMs})`;
  return [`coalesce(${until} - epoch_ms(running_at), -1)`, "DESC"];
}

function nextPage({ place, name }: Row, atMs?: number): string {
  return `${place}.${name}${atMs === undefined ? "" : `.${atMs}`}`;
}

function momentOf(after = ""): number {
  return Number(CURSOR.exec(after)?.[3] ?? Date.now());
}

function conditionBehind(sort: Sort, after: string): string {
  const [, place, rowKey] = CURSOR.exec(after) ?? [];
  if (place === undefined || rowKey === undefined) {
    throw new QueryError("QUERY_INVALID", "after: it is no next_page");
  }
  const [value, order] = orderOf(sort, momentOf(after));
  const column = TIMES[sort];
  const [left, right] =
    column === undefined ? [value, place] : [column, `make_timestamptz(${place})`];
  const sign = order === "DESC" ? "<" : ">";
  return `(${left} ${sign} ${right} OR (${left} = ${right} AND row_key > ${rowKey}::UBIGINT))`;
}

interface CountedRows {
  readonly name: string;
  readonly where: string;
  readonly counts: Row;
}

async function countOverTime(
  source: RowSource,
  { name, where, counts: span }: CountedRows,
): Promise<OverTime | null> {
  if (span["first"] === null || span["first"] === undefined) return null;
  const first = Number(span["first"]);
  const stepMs = Math.max(BAR_MS_MIN, Math.ceil((Number(span["last"]) - first + 1) / BARS_MAX));
  const rows = await source.recall(
    `bars ${first} ${stepMs} ${name}`,
    `
    SELECT (epoch_ms(created_at) - ${first}) // ${stepMs} AS bar, count(*) AS count
    FROM ${source.table} WHERE ${where} GROUP BY 1`,
  );
  const counts = new Array<number>(1 + Math.floor((Number(span["last"]) - first) / stepMs)).fill(0);
  for (const { bar, count } of rows) counts[Number(bar)] = Number(count);
  return { from: timeOf(first) ?? "", step_ms: stepMs, counts };
}
