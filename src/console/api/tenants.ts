/** Requests for the page of one tenant. */
import type { ScopeBudgets } from "#core/api-types/scopes";
import type { ListedObject, ObjectList } from "#core/api-types/views";
import { request } from "./client.ts";
import { listServices } from "./services.ts";

export interface TenantObjects {
  readonly objects: readonly (ListedObject & { readonly service: string })[];
  /** The search has stopped at one of its bounds. */
  readonly hasMore: boolean;
}

/** The most requests of one search for objects. Each service needs at least one. */
const REQUESTS_MAX = 50;

export function getScopeBudgets(scope: string, signal: AbortSignal): Promise<ScopeBudgets> {
  return request(["stet", "scopes", scope, "budgets"], { signal });
}

/** Lists up to `limit` objects or workflows of each service in a scope. */
export async function listTenantObjects(
  scope: string,
  limit: number,
  signal: AbortSignal,
): Promise<TenantObjects> {
  const keyed = (await listServices(signal)).filter(({ ty }) => ty !== "Service");
  const objects: TenantObjects["objects"][number][] = [];
  let [requests, hasMore] = [0, false];
  for (const { name: service } of keyed) {
    const own: ListedObject[] = [];
    let after: string | undefined;
    do {
      if (requests++ === REQUESTS_MAX) return { objects, hasMore: true };
      // Ask for one more, since a full page has a next page even if that is empty.
      const query = { scope, after, limit: String(limit + 1 - own.length) };
      const page: ObjectList = await request(["stet", "objects", service], { query, signal });
      own.push(...page.objects);
      after = page.next_page ?? undefined;
    } while (after !== undefined && own.length <= limit);
    hasMore ||= own.length > limit;
    const shown = own.slice(0, limit).sort((left, right) => (left.key < right.key ? -1 : 1));
    objects.push(...shown.map((object) => ({ ...object, service })));
  }
  return { objects, hasMore };
}
