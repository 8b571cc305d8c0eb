import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import type { InvocationList, InvocationSummary } from "#core/api-types/lists";
import type { ServiceTraffic } from "#core/api-types/overview";
import { ServerError } from "#core/errors/index";
import { INVOCATION_SORT_ORDERS, type IndexQuery, parseFilter } from "#core/filter-words/index";
import type { Identity } from "#security/auth/identity";
import { clientVisibilityOf } from "#security/permissions/view";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { createRouteBuilder, route } from "../route.ts";
import { formatFilterForAudit } from "../route-audit-details.ts";
import { addPayloadSummaries } from "../views/add-payload-summaries.ts";
import {
  addFailureCauseMessages,
  addStatusSentences,
  removedDeploymentIds,
} from "../views/describe-listed.ts";
import { causesOfStalls } from "../views/stall-causes.ts";
import type { LimitUsageServices } from "./limit-usage.ts";
import { longPollWaitSchema, NOT_MODIFIED_DESCRIPTION, replyWithLongPoll } from "./reply-live.ts";

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 500;
/**
 * Maximum age of a cached traffic response. Its counts for "the last minute" change even when no
 * new calls arrive.
 */
const TRAFFIC_AGE_MS_MAX = 10_000;
const ROLE_NOTICE = {
  search_notice:
    "Only ids, keys and errors were searched: your role does not see inputs and results.",
};
const about = {
  method: "GET",
  access: "read",
  subject: "invocations",
  keepsLimits: true,
  tag: "invocation",
  errors: [400, 429, 500, 503],
} as const;

const getSummary = route({
  ...about,
  path: "/stet/summary",
  operationId: "get_summary",
  summary: "Count all invocations, and name what is wrong or stuck",
  query: z.object({ wait: longPollWaitSchema }),
  replies: {
    200: "Counts, pace of handlers, deployments in use, and causes of trouble",
    304: NOT_MODIFIED_DESCRIPTION,
  },
  records: "nothing",

  handle(request, services) {
    const answer = async (isRenewal: boolean, signal: AbortSignal) => {
      const summary = await queryIndex<InvocationSummary>(services, signal, {
        kind: "summary",
        removed: removedDeploymentIds(services.registry.view()),
        ...freshnessOptions(request.query.wait, isRenewal),
      });
      const causes = await withNotes(services.trends.add(summary), request.identity, services);
      return addFailureCauseMessages({ ...summary, causes }, services);
    };
    return replyWithLongPoll({ name: "summary", answer }, request, services);
  },
});

const getOutlook = createRouteBuilder<AdminServices & LimitUsageServices>()({
  ...about,
  path: "/stet/outlook",
  operationId: "get_outlook",
  summary: "See which timers and schedules are due, and what has changed lately",
  replies: {
    200: "Sleeps and calls of schedules by minute, failing schedules, stalls, and changes",
  },
  records: "nothing",

  async handle({ identity }, services) {
    const outlook = await services.outlook.answer(services, clientVisibilityOf(identity));
    const failing_schedules = await withNotes(outlook.failing_schedules, identity, services);
    const { limits } = clientVisibilityOf(identity);
    const found = causesOfStalls(
      await services.limitUsage.stalls(),
      limits,
      services.registry.view(),
    );
    const stalls = await withNotes(found, identity, services);
    return { status: 200, json: { ...outlook, failing_schedules, stalls } };
  },
});

const getTraffic = route({
  ...about,
  path: "/stet/traffic",
  operationId: "get_traffic",
  summary: "See who calls which service, and where calls are blocked",
  query: z.object({ wait: longPollWaitSchema }),
  replies: { 200: "Calls from each source to each service", 304: NOT_MODIFIED_DESCRIPTION },
  records: "nothing",

  handle(request, services) {
    const answer = (isRenewal: boolean, signal: AbortSignal) =>
      queryIndex<ServiceTraffic>(services, signal, {
        kind: "traffic",
        ...freshnessOptions(request.query.wait, isRenewal),
      });
    return replyWithLongPoll(
      { name: "traffic", answer, ageMsMax: TRAFFIC_AGE_MS_MAX },
      request,
      services,
    );
  },
});

const listInvocations = route({
  ...about,
  path: "/stet/invocations",
  operationId: "list_invocations",
  access: "read-payloads",
  withholdsPayloads: true,
  summary: "List invocations, page by page",
  query: z.object({
    show: z
      .string()
      .default("")
      .describe(
        "Words that must all match: failing service:Payments,Orders -handler:refund key:ada* " +
          'error:refused step:"call bank" since:1h took:>5s tries:>3. A comma is or, a minus is ' +
          "not; other text is looked for in id, key and error. contains:4711 looks in input and " +
          "result as well, input: and result: in one of them. about:order=4711 compares a " +
          "business field exactly",
      ),
    about: z
      .enum(["true", "false"])
      .default("false")
      .describe("Add the business fields of each invocation, and how its input and result begin"),
    sort: z
      .enum(INVOCATION_SORT_ORDERS)
      .default(INVOCATION_SORT_ORDERS[0])
      .describe("What comes first"),
    after: z.string().max(60).optional().describe("The next_page of the page before"),
    limit: queryIntegerSchema(1).max(LIMIT_MAX).default(LIMIT_DEFAULT),
    wait: longPollWaitSchema,
  }),
  replies: {
    200: "Invocations, how many match, and next_page unless these are the last",
    304: NOT_MODIFIED_DESCRIPTION,
  },
  records: ({ query }) => ({ show: formatFilterForAudit(query.show) }),

  handle(request, services) {
    const { show, sort, after, limit } = request.query;
    const filter = parseFilter(show);
    if (!filter.ok) throw invalidField("show", filter.problem);
    const indexQuery = { kind: "list", terms: filter.terms, sort, after, limit } as const;
    const mayRead = clientVisibilityOf(request.identity).seesPayloads;
    const notice = filter.terms.some(({ field }) => field === "contains") && ROLE_NOTICE;
    const hasAbout = mayRead && request.query.about === "true";
    const answer = async (isRenewal: boolean, signal: AbortSignal) => {
      const list = await queryIndex<InvocationList>(services, signal, {
        ...indexQuery,
        ...freshnessOptions(request.query.wait, isRenewal),
      });
      const described = await addStatusSentences(list, services);
      if (!mayRead) return { ...described, searches_payloads: false, ...notice };
      return hasAbout ? addPayloadSummaries(described, filter.terms, services) : described;
    };
    // The cache key includes `mayRead`, so clients that may not read payloads never share a
    // response with those that may.
    const name = JSON.stringify({ ...indexQuery, mayRead, hasAbout });
    return replyWithLongPoll({ name, answer }, request, services);
  },
});

/**
 * Adds operators' notes to the failure causes that are marked as known. Notes apply to the whole
 * cluster, so clients with access restrictions do not get them.
 */
async function withNotes<T extends { readonly fingerprint: string }>(
  causes: readonly T[],
  { limits }: Identity,
  { board }: AdminServices,
): Promise<readonly T[]> {
  if (limits !== undefined || causes.length === 0) return causes;
  const marks = await board.knownCauses();
  const notes = new Map(marks.map(({ fingerprint, ...note }) => [fingerprint, note]));
  return causes.map((cause) => ({ ...cause, known: notes.get(cause.fingerprint) }));
}

/**
 * Returns the options that say how long a query may wait for the SQL index to catch up. A client
 * that sets the `wait` parameter is long polling. A background refresh (`isRenewal`) does not wait,
 * since the client already has a response.
 */
function freshnessOptions(waitMs: number | undefined, isRenewal: boolean) {
  return { isRenewal: waitMs !== undefined, patienceMs: isRenewal ? 0 : waitMs };
}

async function queryIndex<T>(
  { introspection }: AdminServices,
  signal: AbortSignal,
  indexQuery: IndexQuery,
): Promise<T> {
  if (introspection === undefined) {
    throw new AdminError("QUERY_UNAVAILABLE", "This node keeps no index of invocations");
  }
  try {
    return decodeJson<T>(await introspection.ask(indexQuery, { signal }));
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    throw new AdminError(error.code, error.message, { cause: error });
  }
}

export const invocationListRoutes = [getSummary, getOutlook, getTraffic, listInvocations];
