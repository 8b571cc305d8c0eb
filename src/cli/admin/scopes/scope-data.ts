/** Queries the data that a scope has in a cluster. */
import type { ScheduleList, ScheduleReply } from "#core/api-types/schedules";
import type { CommandRun } from "../../command.ts";
import { EXIT_FORBIDDEN, type OperatorError } from "../../operator/operator-error.ts";
import type { AdminClient } from "../admin-client.ts";
import { OPERATIONS_PATH } from "../invocations/follow-operation.ts";
import { SCHEDULES_PATH } from "../schedules/read-schedules.ts";
import { sqlLiteral } from "../sql-text.ts";

/** The number of items of each kind in a scope. */
export type ScopeCounts = Readonly<
  Record<"schedules" | "invocations" | "state_values" | "promises" | "streams", number>
>;

const SCHEDULES_AT_ONCE = 1_000;

/** Returns the FROM and WHERE clauses that select a scope's rows in a table. */
export function scopeRowsSqlClause(table: string, scope: string): string {
  return `FROM ${table} WHERE scope = ${sqlLiteral(scope)}`;
}

export async function countScopeData(client: AdminClient, scope: string): Promise<ScopeCounts> {
  const count = async (table: string): Promise<number> => {
    const query = `SELECT count(*) AS count ${scopeRowsSqlClause(table, scope)}`;
    const [row] = await client.rows<{ readonly count: number }>(query);
    return row?.count ?? 0;
  };
  let schedules = 0;
  for await (const page of schedulesInScope(client, scope)) schedules += page.length;
  return {
    schedules,
    invocations: await count("sys_invocation_status"),
    state_values: await count("state"),
    promises: await count("sys_promise"),
    streams: (await clusterSupportsStreams(client, scope)) ? await count("sys_streams") : 0,
  };
}

export function isScopeEmpty(counts: ScopeCounts): boolean {
  return Object.values(counts).every((count) => count === 0);
}

export function renderScopeCounts(
  { table }: CommandRun,
  counts: Readonly<Record<string, number>>,
): string {
  const rows = Object.entries(counts).map(([kind, count]) => [kind.replace("_", " "), count]);
  return table(["KIND", "COUNT"], rows);
}

/** Yields the schedules whose calls have the scope, page by page. */
export async function* schedulesInScope(
  client: AdminClient,
  scope: string,
): AsyncIterable<readonly ScheduleReply[]> {
  let after: string | undefined;
  do {
    const page: ScheduleList = await client.call(SCHEDULES_PATH, {
      query: { limit: SCHEDULES_AT_ONCE, after },
      keeps: ["schedules", "*", "definition", "json"],
    });
    yield page.schedules.filter(({ definition }) => definition.scope === scope);
    after = page.next_page ?? undefined;
  } while (after !== undefined);
}

/**
 * Whether the cluster supports streams. Returns false until the upgrade to a version with streams
 * has finished.
 */
export async function clusterSupportsStreams(client: AdminClient, scope: string): Promise<boolean> {
  try {
    await client.call("/stet/streams", { query: { scope, limit: 1 } });
    return true;
  } catch (error) {
    if ((error as OperatorError).code === "UPGRADE_UNFINISHED") return false;
    throw error;
  }
}

/**
 * Returns whether the access token is restricted, in which case SQL silently omits rows. To find
 * out, it requests the list of bulk operations, which the server refuses to restricted tokens.
 */
export async function hasRestrictedToken(client: AdminClient): Promise<boolean> {
  try {
    await client.call(OPERATIONS_PATH);
    return false;
  } catch (error) {
    const { exitCode, code } = error as OperatorError;
    if (exitCode === EXIT_FORBIDDEN && code !== "UNAUTHENTICATED") return true;
    throw error;
  }
}
