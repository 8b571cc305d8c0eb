import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import type { ListedObject, ObjectList } from "#core/api-types/views";
import {
  formatRfc3339,
  keyedPartitionKey,
  scopePartitionKey,
  serviceInstanceKeyOf,
} from "#core/model/index";
import type { SchemaRegistry } from "#runtime/schema/index";
import { AdminError, serviceNotFound } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { parsePageCursor, printPageCursor } from "../page-cursor.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { route } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import type { ObjectPageQuery, ObjectPageResponse } from "../views/object-list.ts";
import { longPollWaitSchema, NOT_MODIFIED_DESCRIPTION, replyWithLongPoll } from "./reply-live.ts";
import { encodedJsonReply } from "./view-invocation.ts";
import { attachmentReply } from "./view-journal.ts";

const PATH = "/stet/objects/{service}";
const about = { subject: "state", keepsLimits: true, tag: "object" } as const;
const PAGE_DEFAULT = 100;
const PAGE_MAX = 500;
const PREVIEW_DEFAULT = 1_000;
const PREVIEW_MAX = 1024 * 1024;
/** After this time, the search returns its page even if the page is not full. */
const SEARCH_MS_MAX = 250;

const scope = z.string().min(1).optional().describe("Scope of the key, if it has one");

const listObjects = route({
  ...about,
  method: "GET",
  path: PATH,
  operationId: "list_objects",
  access: "read",
  summary: "List objects or workflows that have state, a holder or promises, in no order",
  query: z.object({
    prefix: z.string().default("").describe("Beginning of the key"),
    scope,
    after: z.string().optional().describe("The next_page of the page before"),
    limit: queryIntegerSchema(1).max(PAGE_MAX).default(PAGE_DEFAULT),
    wait: longPollWaitSchema,
  }),
  replies: {
    200: "Objects, and next_page unless these are the last; a page may be empty",
    304: NOT_MODIFIED_DESCRIPTION,
  },
  errors: [400, 404, 429, 500, 503],
  records: "nothing",

  async handle(request, services) {
    const { prefix, scope: wanted = null, limit, after } = request.query;
    const service = keyedServiceOf(request.params["service"], services.registry);
    const cursor = parsePageCursor(after, services.inspection.allPartitionIds);
    const search = { service, prefix, scope: wanted, limit, cursor };
    const answer = (_: boolean, signal: AbortSignal) => findObjects(search, services, signal);
    return replyWithLongPoll({ name: JSON.stringify(search), answer }, request, services);
  },
});

const NOTHING = Buffer.from('{"objects":[],"next":null}');

interface ObjectSearch {
  readonly service: string;
  readonly prefix: string;
  readonly scope: string | null;
  readonly limit: number;
  readonly cursor: ReturnType<typeof parsePageCursor>;
}

async function findObjects(
  { service, prefix, scope: wanted, limit: most, cursor }: ObjectSearch,
  services: AdminServices,
  signal: AbortSignal,
): Promise<ObjectList> {
  const { clock, queryTimeoutMs } = services;
  const giveUpAtMs = clock.monotonicMs() + SEARCH_MS_MAX;
  const bounds = { signal, endMs: clock.monotonicMs() + queryTimeoutMs };
  const objects: ListedObject[] = [];
  const pageOf = (next_page: string | null): ObjectList => {
    return { as_of: formatRfc3339(Math.floor(clock.nowMs())), objects, next_page };
  };
  let { after } = cursor;
  const owningPartitionId =
    wanted === null ? null : services.inspection.partitionOfKey(scopePartitionKey(wanted));
  if (owningPartitionId !== null && owningPartitionId !== cursor.partitionIds[0]) after = null;
  for (const partitionId of cursor.partitionIds.filter((id) => (owningPartitionId ?? id) === id)) {
    const limit = most - objects.length;
    if (limit === 0 || clock.monotonicMs() > giveUpAtMs)
      return pageOf(printPageCursor(partitionId, null));
    const partitionQuery = { partitionId, service, prefix, scope: wanted, after, limit };
    const page = await readPage(partitionQuery, services, bounds);
    objects.push(...page.objects);
    if (page.next !== null) return pageOf(printPageCursor(partitionId, page.next));
    after = null;
  }
  return pageOf(null);
}

/**
 * Reads a page of objects from one partition. The `next_page` cursor reveals an object's key, so
 * for a token with access restrictions a page ends only at an object that the token may see, or at
 * the end of the partition.
 */
async function readPage(
  partitionQuery: ObjectPageQuery & { readonly partitionId: number },
  { inspection, clock }: AdminServices,
  { signal, endMs }: { readonly signal: AbortSignal; readonly endMs: number },
): Promise<ObjectPageResponse> {
  for (let { after } = partitionQuery; ;) {
    if (signal.aborted) throw new AdminError("REQUEST_ABORTED", "The client has left");
    const found = await queryPartition(inspection, "console.objects", { ...partitionQuery, after });
    const page = decodeJson<ObjectPageResponse>(found ?? NOTHING);
    if (page.isNextOutside !== true) return page;
    const last = page.objects.at(-1);
    if (last !== undefined) {
      const { key, scope } = last;
      const next = serviceInstanceKeyOf({
        service: partitionQuery.service,
        key,
        scope: scope ?? undefined,
      });
      return { ...page, next };
    }
    if (clock.monotonicMs() > endMs) {
      const message = "The search for objects took longer than admin.query-engine.timeout";
      throw new AdminError("QUERY_FAILED", message);
    }
    after = page.next;
  }
}

/**
 * Returns the name after checking that it belongs to a virtual object or workflow.
 * @throws AdminError if the service is unknown, or its calls have no key
 */
function keyedServiceOf(name = "", registry: SchemaRegistry): string {
  const type = registry.view().serviceType(name);
  if (type === undefined) throw serviceNotFound(name);
  if (type !== "service") return name;
  const message = `'${name}' is a service; only objects and workflows have keys`;
  throw new AdminError("INVALID_ARGUMENT", message);
}

function partitionKeyOf(key: string, within: string | undefined): bigint {
  return within === undefined ? keyedPartitionKey(key) : scopePartitionKey(within);
}

const viewObject = route({
  ...about,
  method: "GET",
  path: `${PATH}/{key}`,
  operationId: "view_object",
  access: "read-payloads",
  summary: "Get an object or workflow: state, holder and queue of its lock, promises",
  query: z.object({
    scope,
    preview: queryIntegerSchema()
      .max(PREVIEW_MAX)
      .default(PREVIEW_DEFAULT)
      .describe("Bytes of each value"),
  }),
  replies: { 200: "The object; an empty one if it was never used" },
  errors: [400, 404, 503],
  records: ({ query }) => ({ scope: query.scope }),

  async handle({ params, query }, { inspection, registry }) {
    const service = keyedServiceOf(params["service"], registry);
    const { key = "" } = params;
    const partitionId = inspection.partitionOfKey(partitionKeyOf(key, query.scope));
    const view = await queryPartition(inspection, "console.object", {
      partitionId,
      service,
      key,
      scope: query.scope ?? null,
      previewBytes: query.preview,
    });
    if (view === undefined) throw new AdminError("NOT_FOUND", `There is no object '${key}'`);
    return encodedJsonReply(view);
  },
});

const getStateValue = route({
  ...about,
  method: "GET",
  path: `${PATH}/{key}/state/{name}`,
  operationId: "get_state_value",
  access: "read-payloads",
  summary: "Get a value of the state, as a file",
  query: z.object({ scope }),
  replies: { 200: "The bytes" },
  errors: [400, 404, 503],
  records: ({ query }) => ({ scope: query.scope }),

  async handle({ params, query }, { inspection, registry }) {
    const service = keyedServiceOf(params["service"], registry);
    const { key = "", name = "" } = params;
    const partitionId = inspection.partitionOfKey(partitionKeyOf(key, query.scope));
    const partitionQuery = { partitionId, service, key, scope: query.scope ?? null, name };
    const value = await queryPartition(inspection, "console.state-value", partitionQuery);
    if (value === undefined) {
      throw new AdminError("NOT_FOUND", `The state of '${key}' has no value '${name}'`);
    }
    return attachmentReply(value, "state");
  },
});

export const objectRoutes = [listObjects, viewObject, getStateValue];
