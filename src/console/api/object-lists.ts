/** Objects by the values of their index. */
import type { ObjectListQuery, ObjectListWithFields } from "#core/api-types/object-lists";
import { request } from "./client.ts";

/** Pages that one question reads at most, while they come back empty. */
const PAGES_MAX = 20;

/** @param query without a scope, of all scopes */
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
