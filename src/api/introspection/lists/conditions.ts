import {
  type FilterTerm,
  type FilterTime,
  type FilterWaitKind,
  type InvocationIdsQuery,
  type TextField,
  type TextPattern,
  UNFINISHED_STATES,
} from "#core/filter-words/index";
import { invocationIdToBytes, parseInvocationId } from "#core/model/index";
import { AWAIT_KIND_BITS } from "#runtime/partition/sql-index-feed/sql-index-source";
import { quoteSqlString } from "../engine/query-engine.ts";
import { matchesPatternSql } from "../pattern-sql.ts";
import { rowKeyOf } from "../sql-index/index-store.ts";
import { type InvocationRowSource, timestampAgoSql } from "./row-source.ts";

/** For each filter field, the index columns whose whole value has to match. */
const EXACT: Readonly<Partial<Record<TextField, readonly string[]>>> = {
  service: ["target_service_name"],
  handler: ["target_handler_name"],
  key: ["target_service_key"],
  scope: ["scope"],
  id: ["id"],
  step: ["last_failure_related_command_name"],
  deployment: ["pinned_deployment_id", "last_attempt_deployment_id"],
  by: ["invoked_by_id", "invoked_by_service_name"],
};
/** For each filter field, the index columns that are searched for a substring, ignoring case. */
const CONTAINED: Readonly<Partial<Record<TextField, readonly string[]>>> = {
  error: ["error"],
  text: ["id", "target_service_key", "error"],
  contains: ["target_service_key", "error"],
};
/**
 * Matches search text that could be part of an invocation id, for which the `contains:` filter also
 * searches ids. Numbers and short strings are excluded, since many ids contain them by chance.
 */
const PART_OF_ID = /^(?!\d+$)\w{7,}$/;
/** A call that has run is `pending` again while it waits for a limit. */
export const HAS_RUN_SQL = "(coalesce(epoch_ms(running_at), 0) > 0)";
const WAITS: Readonly<Record<FilterWaitKind, string>> = {
  lock: `status = 'pending' AND NOT ${HAS_RUN_SQL}`,
  time: "status = 'scheduled'",
  signal: awaits(AWAIT_KIND_BITS.awakeable | AWAIT_KIND_BITS.namedSignal),
  awakeable: awaits(AWAIT_KIND_BITS.awakeable),
  step: awaits(AWAIT_KIND_BITS.step),
  timer: awaits(AWAIT_KIND_BITS.timer),
  call: awaits(AWAIT_KIND_BITS.call),
  promise: awaits(AWAIT_KIND_BITS.promise),
  // `lost_waits` lists the invocations that were found stuck after a restore from backup. Exclude
  // those that have completed since.
  lost: `row_key IN (SELECT row_key FROM temp.lost_waits) AND completed_at IS NULL`,
};
/**
 * The temporary table of the invocations that are stuck because a restore from backup has lost what
 * they wait for.
 */
export const LOST_WAITS_TABLE = "lost_waits";
/** Milliseconds from the first attempt to the end, or until now. */
export const DURATION_MS_SQL = `epoch_ms(coalesce(completed_at, now())) - epoch_ms(running_at)`;

export const IS_UNFINISHED_SQL = `state IN (${UNFINISHED_STATES.map(quoteSqlString).join(", ")})`;

/**
 * SQL condition that excludes debounced, batched or singleton calls that only received the result
 * of another invocation. That invocation is counted already.
 */
export const HAS_OWN_RESULT_SQL = "answered_by IS NULL";

/**
 * Returns the SQL condition that selects the invocations for a bulk operation. With `onlyRuns`, it
 * omits calls that did not run themselves but shared the result of another selected invocation.
 */
export function bulkOperationFilterSql(
  { terms, onlyRuns }: Pick<InvocationIdsQuery, "terms" | "onlyRuns">,
  { table, found }: Pick<InvocationRowSource, "table" | "found">,
): string {
  const matches = invocationFilterSql(terms, found);
  if (onlyRuns !== true) return matches;
  const matching = `SELECT id FROM ${table} WHERE ${matches}`;
  return `${matches} AND (${HAS_OWN_RESULT_SQL} OR answered_by NOT IN (${matching}))`;
}

/**
 * For each term that searches payloads, a statement that selects the `payload_key` of its matches.
 */
export type PayloadMatches = ReadonlyMap<FilterTerm, string>;

/** Translates filter terms into an SQL condition on the index. */
export function invocationFilterSql(terms: readonly FilterTerm[], found?: PayloadMatches): string {
  if (terms.length === 0) return "true";
  return terms
    .map((term) => {
      const condition = conditionOf(term, found?.get(term));
      return term.isNot ? `NOT coalesce(${condition}, false)` : condition;
    })
    .map((condition) => `(${condition})`)
    .join(" AND ");
}

function conditionOf(term: FilterTerm, found: string | undefined): string {
  switch (term.field) {
    case "state":
      return `state IN (${term.values.map(quoteSqlString).join(", ")})`;
    case "waits":
      return any(term.values.map((wait) => WAITS[wait]));
    case "since":
      return `${term.isOfEnd ? "completed_at" : "created_at"} >= ${timeOf(term.moment)}`;
    case "until":
      return `${term.isOfEnd ? "completed_at" : "created_at"} < ${timeOf(term.moment)}`;
    case "took":
    case "tries": {
      const value = term.field === "took" ? DURATION_MS_SQL : "retry_count";
      return `${value} ${term.comparison === "below" ? "<" : ">="} ${term.limit}`;
    }
    case "about":
      throw new Error("The admin API turns business fields into ids before it queries the index");
    default:
      if (term.field === "id" && isLongList(term.values))
        return `id IN (${term.values.map(({ parts }) => quoteSqlString(parts.join(""))).join()})`;
      if (found !== undefined) return `payload_key IN (${found})`;
      return any(term.values.flatMap((value) => matches(term.field, value)));
  }
}

/** The engine plans thousands of alternatives far more slowly than one list. */
function isLongList(values: readonly TextPattern[]): boolean {
  return values.length > 500 && values.every(({ parts }) => parts.length === 1);
}

function matches(field: TextField, pattern: TextPattern): readonly string[] {
  const { parts } = pattern;
  const exact = EXACT[field] ?? [];
  const [whole = ""] = parts;
  const mayBeId = field === "contains" && PART_OF_ID.test(parts.join(""));
  return [
    ...exact.map((column) =>
      parts.length === 1 ? equals(column, whole) : matchesPatternSql(column, parts),
    ),
    ...(CONTAINED[field] ?? []).map((column) => containsSql(column, pattern)),
    ...(mayBeId ? [containsCaseSensitiveSql("id", pattern)] : []),
  ];
}

/**
 * Compares a column with a string. For an id, it first compares the numeric row key, which is ten
 * times faster to read.
 */
function equals(column: string, text: string): string {
  const id = column === "id" ? parseInvocationId(text) : undefined;
  if (id?.ok === true)
    return (
      `row_key = ${rowKeyOf(invocationIdToBytes(id.value))}::UBIGINT AND id = ` +
      `${quoteSqlString(text)}`
    );
  return `${column} = ${quoteSqlString(text)}`;
}

/** Returns the condition that a column contains a pattern, in the same case. */
export function containsCaseSensitiveSql(column: string, { parts }: TextPattern): string {
  return matchesPatternSql(column, ["", ...parts, ""]);
}

/** Returns the condition that a column contains a pattern, ignoring case. */
function containsSql(column: string, pattern: TextPattern): string {
  const [whole = "", ...others] = pattern.parts;
  if (others.length > 0) {
    return matchesPatternSql(
      `lower(${column})`,
      ["", ...pattern.parts, ""],
      (text) => `lower(${quoteSqlString(text)})`,
    );
  }
  const asTyped = containsCaseSensitiveSql(column, pattern);
  if (whole.toLowerCase() === whole.toUpperCase()) return asTyped;
  // Try the exact case first, since lowering the case costs several times as much as searching.
  const inAnyCase = `contains(lower(${column}), lower(${quoteSqlString(whole)}))`;
  return `CASE WHEN ${asTyped} THEN true ELSE ${inAnyCase} END`;
}

function timeOf(moment: FilterTime): string {
  if ("time" in moment) return `TIMESTAMPTZ ${quoteSqlString(moment.time)}`;
  return timestampAgoSql(moment.agoMs);
}

function any(conditions: readonly string[]): string {
  return conditions.map((condition) => `(${condition})`).join(" OR ") || "false";
}

function awaits(bits: number): string {
  return `(awaits & ${bits}) > 0`;
}
