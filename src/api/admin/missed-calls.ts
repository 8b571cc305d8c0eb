/** Counts the unfinished calls that a change of a limit, cost or priority misses. */
import type { ServiceReport } from "#core/api-types/registry";
import { findFlowChanges, type SchemaSnapshot } from "#runtime/schema/index";
import type { AdminServices } from "./admin-services.ts";
import { askThrough } from "./ask-rows.ts";

/** The change is stored by then, so its answer must not wait long for a count. */
const COUNT_MS_MAX = 5_000;

type Services = Pick<AdminServices, "introspection" | "clock">;

interface Count {
  readonly service: string;
  readonly handler: string;
  readonly count: number;
}

/**
 * Adds `missed_calls` to those of some services whose unfinished calls keep earlier values. Other
 * changes of the registry make no query.
 */
export async function withMissedCalls<Body extends ServiceReport & { readonly name: string }>(
  services: Services,
  bodies: readonly Body[],
  { before, after }: Readonly<Record<"before" | "after", SchemaSnapshot>>,
): Promise<readonly Body[]> {
  const changes = Map.groupBy(findFlowChanges(before, after), ({ service }) => service);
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

/** The calls that were accepted until now, by `Service/handler`; undefined if SQL does not say. */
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
    const rows = await askThrough(introspection, AbortSignal.timeout(COUNT_MS_MAX))<Count>(query);
    return new Map(rows.map(({ service, handler, count }) => [`${service}/${handler}`, count]));
  } catch {
    // The change holds all the same, and the answer says that the number is not known.
    return undefined;
  }
}
