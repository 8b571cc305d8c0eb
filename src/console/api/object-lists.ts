/** Finds virtual objects by their indexed state values. */
import type { ObjectListQuery, ObjectListWithFields } from "#core/api-types/object-lists";
import { request } from "./client.ts";

/** Maximum number of pages that one search fetches in a row if they contain no matching objects. */
const PAGES_MAX = 20;

/**
 * Searches a service's objects by their indexed state values, skipping empty pages.
 * @param query searches all scopes if it has no `scope`
 */
export async function findObjects(
  service: string,
  query: ObjectListQuery & { readonly scope?: string },
  signal: AbortSignal,
): Promise<ObjectListWithFields> {
  const path = ["stet", "object-lists", service];
  for (let json = query, count = 1; ; count++) {
    const page = await request<ObjectListWithFields>(path, { method: "POST", json, signal });
    if (page.objects.length > 0 || page.cursor === null || count === PAGES_MAX) return page;
    json = { ...query, cursor: page.cursor };
  }
}
