/**
 * Lists virtual objects, filtered and sorted by their indexed fields. `view-objects.ts` lists keys
 * without values.
 */
import { z } from "zod";
import type { ObjectListWithFields } from "#core/api-types/object-lists";
import type { ListedScopes, ObjectLister } from "#runtime/objects/object-lists";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import { describeListRefusal, mayListObjects } from "#security/permissions/token-restrictions";
import { AdminError } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { createRouteBuilder } from "../route.ts";

export interface ObjectListServices {
  readonly objectLists: Pick<ObjectLister, "list">;
}

export const findObjectsRoute = createRouteBuilder<AdminServices & ObjectListServices>()({
  method: "POST",
  path: "/stet/object-lists/{service}",
  operationId: "find_objects",
  // Listing needs the right to read payloads, since filters and sort order reveal the objects'
  // indexed values.
  access: "read-payloads",
  subject: "state",
  keepsLimits: true,
  tag: "object",
  summary: "List objects or workflows by the values of their index, sorted and in pages",
  body: z.strictObject({
    scope: z.string().optional().describe("Only this scope; empty: none. Left out: all objects"),
    where: z.unknown().optional().describe('Such as {"status": "open", "size": {"gte": 10}}'),
    sort: z.string().nullish().describe("A field or key; with - before it, descending"),
    limit: z.number().nullish().describe("Objects in a page, 50 by default"),
    cursor: z.string().nullish().describe("The cursor of the page before"),
  }),
  refusesBodyIn: "json",
  replies: { 200: "Objects with their values, and a cursor unless these are the last" },
  errors: [400, 404, 409, 410, 413, 429, 503],
  records: ({ body }) => ({ scope: body.scope }),

  async handle({ params: { service = "" }, body, identity: { limits } }, services) {
    const { scope, ...query } = body;
    const range: ListedScopes = scope === undefined ? "all-scopes" : { scope: scope || undefined };
    if (limits !== undefined && !mayListObjects(limits, service, range)) {
      throw new AdminError("ROLE_INSUFFICIENT", describeListRefusal(limits));
    }
    const stored = services.registry.view().latestRevision(service)?.service;
    const fields = stored ? objectSettingsOf(stored).fields.map(({ name }) => name) : [];
    const list = await services.objectLists.list(service, range, query);
    return { status: 200, json: { fields, ...list } satisfies ObjectListWithFields };
  },
});
