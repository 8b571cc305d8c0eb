/**
 * An unfinished invocation that is still on the new deployment after a gradual release was rolled
 * back.
 */
import type { InvocationId } from "#core/model/index";
import type { QueryRows } from "#runtime/replay-check/index";
import { sqlListOf } from "#runtime/replay-check/recorded-calls";
import { lastReleaseChange, type Release } from "#runtime/schema/release";

export interface RollbackLeftover {
  readonly id: InvocationId;
  readonly target: string;
  readonly service: string;
  readonly handler: string;
  readonly status: string;
  readonly journalLength: number;
  readonly isPinned: boolean;
}

const COLUMNS =
  "id, target, target_service_name AS service, target_handler_name AS handler, status, " +
  'journal_size AS "journalLength", pinned_deployment_id IS NOT NULL AS "isPinned"';

/**
 * Returns a page of the invocations that are still on the new deployment after its gradual release
 * was rolled back.
 *
 * An invocation without steps is not pinned, and its next attempt goes to the old deployment. It is
 * included only in two cases: its current attempt runs on the new deployment, or it was paused
 * during the release (a pause does not record the deployment).
 */
export async function findRollbackLeftovers(
  ask: QueryRows,
  release: Release,
  { after = "", limit }: { readonly after?: string | undefined; readonly limit: number },
): Promise<{ readonly page: readonly RollbackLeftover[]; readonly remaining: number }> {
  const id = sqlListOf([release.deploymentId]);
  const [start, end] = [release.history[0], lastReleaseChange(release)].map(({ atMs }) =>
    sqlListOf([new Date(atMs).toISOString()]),
  );
  const unpinned =
    `(status = 'running' AND last_attempt_deployment_id = ${id}) OR (status = 'paused' AND ` +
    `target_service_name IN (${sqlListOf(release.services)}) AND modified_at >= ${start} AND ` +
    `running_at <= ${end})`;
  const rows = await ask<RollbackLeftover & { readonly total: number }>(
    `SELECT ${COLUMNS}, count(*) OVER () AS total FROM sys_invocation ` +
      "WHERE status <> 'completed' AND id > " +
      `${sqlListOf([after])} AND (pinned_deployment_id = ${id} ` +
      `OR (pinned_deployment_id IS NULL AND (${unpinned}))) ORDER BY id LIMIT ${limit}`,
  );
  return { page: rows, remaining: Number(rows[0]?.total ?? 0) - rows.length };
}

/** Rereads the given invocations, leaving out those that have completed. */
export function rereadInvocations(
  ask: QueryRows,
  ids: readonly InvocationId[],
): Promise<readonly RollbackLeftover[]> {
  return ask(
    `SELECT ${COLUMNS} FROM sys_invocation WHERE id ` +
      `IN (${sqlListOf(ids)}) AND status <> 'completed'`,
  );
}

/**
 * Returns the invocations whose last pause was caused by a failure, and not only by an operator.
 */
export async function findPausedByFailure(
  ask: QueryRows,
  ids: readonly InvocationId[],
): Promise<ReadonlySet<InvocationId>> {
  if (ids.length === 0) return new Set();
  const rows = await ask<{ readonly id: InvocationId }>(
    "SELECT id FROM (SELECT id, event_json, row_number() OVER (PARTITION BY id ORDER BY " +
      `appended_at DESC) AS place FROM sys_journal_events WHERE id IN (${sqlListOf(ids)}) ` +
      "AND event_type = 'Paused') AS pauses WHERE place = 1 AND event_json LIKE '%\"error_code\"%'",
  );
  return new Set(rows.map(({ id }) => id));
}
