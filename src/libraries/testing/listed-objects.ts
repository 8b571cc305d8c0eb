import { urlPath } from "#base/url-path";
import { explainIncompleteList, type ObjectList } from "#core/api-types/object-lists";
import type { IndexedObject, ObjectQuery } from "./api.ts";

/**
 * Lists a service's objects, reading all pages. It uses the admin API, which covers private
 * services.
 */
export async function listAllObjects(
  adminUrl: string,
  service: string,
  { scope = "", ...query }: ObjectQuery,
): Promise<IndexedObject[]> {
  const failure = (why: string) => new Error(`The objects of ${service} cannot be listed: ${why}`);
  const objects: IndexedObject[] = [];
  let cursor: string | null = null;
  do {
    const response = await fetch(adminUrl + urlPath`/stet/object-lists/${service}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ...query, scope, cursor, limit: 1_000 }),
    });
    if (!response.ok) throw failure(await response.text());
    const page = (await response.json()) as ObjectList;
    const reason = explainIncompleteList(page);
    if (reason !== undefined) throw failure(reason);
    objects.push(...page.objects);
    cursor = page.cursor;
  } while (cursor !== null);
  return objects;
}
