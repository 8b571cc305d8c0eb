/**
 * Counts the unfinished calls that keep their old flow-control limit, cost or priority after a
 * service's settings have changed.
 */
import type { ServiceMetadataReport } from "#core/api-types/registry";
import { findFlowControlChanges, type SchemaSnapshot } from "#runtime/schema/index";
import type { AdminServices } from "./admin-services.ts";
import { createRowQuery } from "./ask-rows.ts";

/** The timeout of the count. The change is already stored, so its response must not wait long. */
const COUNT_MS_MAX = 5_000;

type Services = Pick<AdminServices, "introspection" | "clock">;

interface Count {
  readonly service: string;
  readonly handler: string;
  readonly count: number;
}

/**
 * Adds `missed_calls` to the response body of each service whose unfinished calls keep their old
 * flow-control settings after a change. Runs no query if the change did not affect those settings.
 */
export async function withCallsOnOldLimits<
  Body extends ServiceMetadataReport & { readonly name: string },
>(
  services: Services,
  bodies: readonly Body[],
  { before, after }: Readonly<Record<"before" | "after", SchemaSnapshot>>,
): Promise<readonly Body[]> {
  const changes = Map.groupBy(findFlowControlChanges(before, after), ({ service }) => service);
  const names = bodies.map(({ name }) => name).filter((name) => changes.has(name));
  if (names.length === 0) return bodies;
  const counts = await countUnfinished(services, names);
  return bodies.map((body) => {
    const missed = (changes.get(body.name) ?? [])
      .map(({ service, handler, metadata }) => {
        return { metadata, count: counts && (counts.get(`${service}/${handler}`) ?? 0) };
      })
      .filter(({ count }) => count !== 0);
    if (missed.length === 0) return body;
    const metadata = [...new Set(missed.flatMap((each) => each.metadata))];
    const count = counts ? missed.reduce((sum, each) => sum + (each.count ?? 0), 0) : null;
    return { ...body, missed_calls: { metadata, count } };
  });
}

/**
 * Counts the unfinished calls accepted so far, by `Service/handler`. Returns `undefined` if SQL is
 * unavailable or fails.
 */
async function countUnfinished(
  { introspection, clock }: Services,
  names: readonly string[],
): Promise<ReadonlyMap<string, number> | undefined> {
  if (introspection === undefined) return undefined;
  const quoted = names.map((name) => `'${name.replaceAll("'", "''")}'`).join(", ");
  const query =
    "SELECT target_service_name AS service, target_handler_name AS handler, count(*) AS count " +
    "FROM sys_invocation_status WHERE status <> 'completed' " +
    `AND target_service_name IN (${quoted}) ` +
    `AND created_at <= '${new Date(clock.nowMs()).toISOString()}' GROUP BY service, handler`;
  try {
    const rows = await createRowQuery(
      introspection,
      AbortSignal.timeout(COUNT_MS_MAX),
    )<Count>(query);
    return new Map(rows.map(({ service, handler, count }) => [`${service}/${handler}`, count]));
  } catch {
    // Ignore the failed count: the settings change has succeeded anyway, and the response reports
    // the count as unknown.
    return undefined;
  }
}
