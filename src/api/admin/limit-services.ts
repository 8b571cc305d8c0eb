import { type IndexQuery, isPayloadField } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import {
  type InspectorClient,
  type InvocationChangeReader,
  outsideRestrictionsError,
  type PartitionClient,
  restrictClient,
} from "#runtime/partition/index";
import { filterSchemaSnapshot, type SchemaRegistry } from "#runtime/schema/index";
import type { Identity } from "#security/auth/identity";
import {
  isWithinRestrictions,
  mayAllowService,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import { type ClientVisibility, clientVisibilityOf } from "#security/permissions/view";
import { AdminError } from "./admin-error.ts";
import type { AdminServices, AllAdminServices, QueryRunner } from "./admin-services.ts";
import { FailureCauseTrends } from "./views/cause-trends.ts";
import { askWithBusinessFields } from "./views/filter-by-fields.ts";
import type { InspectorQueries } from "./views/inspectors.ts";
import { listPermittedObjects } from "./views/object-list.ts";

/**
 * Wraps the admin API's dependencies for one client, so that they show only data that the client
 * may see, and change nothing outside its token's access restrictions. Restricted clients cannot
 * reach the routes that do not enforce restrictions.
 */
export function restrictAdminServices(
  services: AllAdminServices,
  identity: Identity,
): AllAdminServices {
  const view = clientVisibilityOf(identity);
  const { limits } = view;
  const client = `${identity.proof} ${identity.name}`;
  const schema = () => {
    const whole = services.registry.view();
    return limits ? filterSchemaSnapshot(whole, (name) => mayAllowService(limits, name)) : whole;
  };
  const sources = { schema, inspection: services.inspection };
  const introspection =
    services.introspection && limitQueries(services.introspection, client, view, sources);
  const sendCall: AdminServices["sendCall"] = (call) => services.sendCall(call, identity);
  if (limits === undefined) return { ...services, introspection, sendCall };
  const { live, schedules, changes } = services;
  const partitions = restrictClient(services.partitions, limits);
  const name = JSON.stringify(limits);
  const limitedRegistry: Pick<SchemaRegistry, "view"> = { view: schema };
  return {
    ...services,
    introspection,
    partitions,
    registry: limitedRegistry as SchemaRegistry,
    inspection: limitInspection(services.inspection, limits, partitions),
    changes: { subscribe: () => withoutIds(changes.subscribe()) },
    // Use empty failure trends, because the shared counts include invocations that the token may
    // not see.
    trends: new FailureCauseTrends(),
    // Add the token's restrictions to the cache key, because clients with different restrictions
    // get different results.
    live: {
      answer: (query, ...rest) => live.answer({ ...query, name: `${name} ${query.name}` }, ...rest),
      next: (query, ...rest) => live.next({ ...query, name: `${name} ${query.name}` }, ...rest),
    },
    async *schedules(filter) {
      for await (const page of schedules(filter)) {
        yield page.filter(({ definition }) => isWithinRestrictions(limits, definition.call));
      }
    },
    async sendCall(call) {
      if (!isWithinRestrictions(limits, call)) throw outsideRestrictionsError(limits);
      return sendCall(call);
    },
  };
}

function limitQueries(
  runner: QueryRunner,
  client: string,
  view: ClientVisibility,
  sources: { readonly schema: SchemaRegistry["view"]; readonly inspection: InspectorClient },
): QueryRunner {
  const { limits } = view;
  return {
    query: (sql, format, { signal }) => runner.query(sql, format, { client, view, signal }),
    ask: async (query, { signal } = {}) =>
      askWithBusinessFields(view.seesPayloads ? query : withoutPayloads(query), {
        ...sources,
        ask: (plain) => runner.ask(plain, { client, view, signal }),
        signal,
      }),
    glance: async (query, timeoutMs) =>
      limits === undefined ? runner.glance(query, timeoutMs) : undefined,
    prepare: () => runner.prepare(),
  };
}

/**
 * Rewrites an invocation search for a client that may not read payloads. `contains:` then searches
 * only id, key and error, and terms on payload fields are refused.
 */
function withoutPayloads(query: IndexQuery): IndexQuery {
  if (!("terms" in query)) return query;
  const terms = query.terms.map((term) => {
    if (term.field === "contains") return { ...term, field: "text" as const };
    if (!isPayloadField(term.field) && term.field !== "about") return term;
    const text = `"${term.field}:" looks at payloads, which the role of this token does not see`;
    throw new AdminError("ROLE_INSUFFICIENT", text);
  });
  return { ...query, terms };
}

/** Wraps a change reader so that it reports that something has changed, but no invocation ids. */
function withoutIds(reader: InvocationChangeReader): InvocationChangeReader {
  return {
    get hasChanges() {
      return reader.hasChanges;
    },
    next: async () => (await reader.next()) && { ids: [], isPartial: true },
    close: () => reader.close(),
  };
}

/** The fields of a partition query that identify the invocations or the object that it reads. */
interface Named {
  readonly id?: InvocationId;
  readonly ids?: readonly InvocationId[];
  readonly service?: string;
  readonly key?: string;
  readonly scope?: string | null;
}

function limitInspection(
  inspection: InspectorClient,
  limits: TokenRestrictions,
  partitions: PartitionClient,
): InspectorClient {
  return {
    allPartitionIds: inspection.allPartitionIds,
    partitionIds: inspection.partitionIds,
    partitionOf: (id) => inspection.partitionOf(id),
    partitionOfKey: (key) => inspection.partitionOfKey(key),
    async inspect(whole) {
      // Hide a call's position in a flow-control queue from a restricted token, because it reveals
      // other clients' calls that wait or hold slots.
      const showsQueuePosition =
        whole.name === "console.invocation" || whole.name === "console.lines";
      const request = { ...(whole.request as Named), hidesPlaces: true, limits };
      const limited = showsQueuePosition ? { ...whole, request } : whole;
      const { id, ids = [], service = "", key, scope } = limited.request as Named;
      switch (limited.name as keyof InspectorQueries) {
        case "console.invocation":
        case "console.journal":
        case "console.steps":
        case "console.times":
        case "console.state-history":
        case "console.kept-state":
        case "console.payload": {
          const known = id && (await partitions.progress({ invocationId: id, known: undefined }));
          return known && inspection.inspect(limited);
        }
        case "console.payloads": {
          const found = await Promise.all(
            ids.map((invocationId) => partitions.progress({ invocationId, known: undefined })),
          );
          const request = { ...(limited.request as Named), ids: ids.filter((_, at) => found[at]) };
          return inspection.inspect({ ...limited, request });
        }
        case "console.object":
        case "console.state-value":
          if (!isWithinRestrictions(limits, { service, key, scope: scope ?? undefined })) {
            throw outsideRestrictionsError(limits);
          }
          return inspection.inspect(limited);
        case "console.objects":
          return listPermittedObjects(inspection, limited, limits);
        case "console.streams":
          return inspection.inspect({
            ...limited,
            request: { ...(limited.request as Named), limits },
          });
        // The routes that send these requests have already checked the stream's name against the
        // token's restrictions.
        case "console.stream":
        case "console.last-appends":
          return inspection.inspect(limited);
        // These queries need no access check: their invocation ids come from lists that were
        // already filtered by the token's restrictions.
        case "console.lines":
        case "console.about":
        case "console.sampled-times":
          return inspection.inspect(limited);
        default:
          throw outsideRestrictionsError(limits);
      }
    },
  };
}
