import type { InvocationCountsByStatus, ShortInvocation } from "#core/api-types/lists";
import type { CountsByStatusQuery } from "#core/filter-words/index";
import { quoteSqlString } from "../engine/query-engine.ts";
import { bulkOperationFilterSql, HAS_RUN_SQL } from "./conditions.ts";
import { listedInvocationColumnsSql, toListedInvocation } from "./invocation-line.ts";
import type { InvocationRowSource } from "./row-source.ts";

const EXAMPLES_MAX = 10;
const SHORT = ["id", "state", "service", "key", "handler", "scope", "created_at"] as const;

/**
 * Counts invocations, grouped by the properties that decide whether a bulk operation applies to
 * them.
 */
export async function countInvocationsByStatus(
  source: InvocationRowSource,
  query: CountsByStatusQuery,
): Promise<Omit<InvocationCountsByStatus, "indexing">> {
  const isRestarted = `superseded_by IS NOT NULL OR coalesce(answered_by IN (
    SELECT id FROM ${source.table} WHERE superseded_by IS NOT NULL OR restarted_from = id), false)`;
  const rows = await source.read(`
    SELECT status::VARCHAR AS status,
      coalesce(target_service_ty = 'workflow', false) AS is_workflow,
      coalesce(journal_size, 0) > 0 AS has_journal, ${HAS_RUN_SQL} AS has_run,
      ${query.onlyRuns === true ? isRestarted : "false"} AS is_restarted, count(*) AS count,
      array_to_string(min_by(id, created_at, ${EXAMPLES_MAX}), ',') AS ids
    FROM ${source.table} WHERE ${bulkOperationFilterSql(query, source)} GROUP BY ALL`);
  const groups = rows.map((row) => ({
    status: String(row["status"]),
    is_workflow: row["is_workflow"] === true,
    has_journal: row["has_journal"] === true,
    has_run: row["has_run"] === true,
    is_restarted: row["is_restarted"] === true,
    count: Number(row["count"]),
    ids: String(row["ids"]).split(","),
  }));
  const examples = await readExamples(
    source,
    groups.flatMap(({ ids }) => ids),
  );
  return {
    groups: groups.map(({ ids, ...group }) => ({
      ...group,
      examples: examples.filter(({ id }) => ids.includes(id)),
    })),
  };
}

/** Reads the given invocations, oldest first. */
async function readExamples(
  source: InvocationRowSource,
  ids: readonly string[],
): Promise<readonly ShortInvocation[]> {
  if (ids.length === 0) return [];
  const rows = await source.read(`
    SELECT ${listedInvocationColumnsSql(SHORT)} FROM ${source.table}
    WHERE id IN (${ids.map(quoteSqlString).join()}) ORDER BY created_at, id`);
  return rows.map((row) => toListedInvocation(row, SHORT));
}
