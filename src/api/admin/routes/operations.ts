import { z } from "zod";
import { findAnsweredCalls } from "#core/api-types/answered-calls";
import type { BulkOperationBody } from "#core/api-types/bulk";
import { findBlankWordProblem, parseFilter } from "#core/filter-words/index";
import { type InvocationId, parseInvocationId } from "#core/model/index";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { InvocationFinder } from "../bulk/invocation-finder.ts";
import { BulkOperationRun } from "../bulk/operation-run.ts";
import { countSelectedInvocations, previewOperation } from "../bulk/preview.ts";
import type { InvocationSelection } from "../bulk/selection.ts";
import {
  type MakeOperationRequest,
  REQUEST_BUILDERS_BY_VERB,
  runInvocationOperation,
} from "../bulk/verbs.ts";
import { deploymentChoiceOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { formatFilterForAudit } from "../route-audit-details.ts";
import { viewReaderOf } from "../views/inspectors.ts";

const PATH = "/stet/operations";
const IDS_MAX = 10_000;
const PER_SECOND_DEFAULT = 200;
const PER_SECOND_MAX = 5_000;
const ID_BYTES = 8;
const about = { subject: "invocations", tag: "operation" } as const;

const bodySchema = z.object({
  verb: z.enum(["cancel", "kill", "pause", "resume", "restart-as-new", "purge"]),
  show: z
    .string()
    .optional()
    .describe("Filter words, such as failing service:Payments; these, ids or failed_in"),
  ids: z.array(z.string()).max(IDS_MAX).optional(),
  failed_in: z.string().optional().describe("An earlier operation: those that it was refused"),
  dry_run: z.boolean().default(false).describe("Only tell what would happen"),
  per_second: z.number().int().min(1).max(PER_SECOND_MAX).default(PER_SECOND_DEFAULT),
  deployment: z.string().optional().describe("keep, latest or an id; for resume and restart"),
  at_most: z.number().int().min(0).optional().describe("Refuse if more match by now"),
}) satisfies z.ZodType<BulkOperationBody>;

const startOperation = route({
  ...about,
  method: "POST",
  path: PATH,
  operationId: "start_operation",
  access: "change",
  keepsLimits: true,
  summary: "Change many invocations, at a chosen pace; or show what would happen",
  refusesBodyIn: "json",
  body: bodySchema,
  replies: { 200: "What would happen", 202: "It has begun, or waits for the one before it" },
  errors: [400, 404, 409, 429, 503],
  bodySize: "lists",
  dryRun: { in: "body", as: "dry_run" },
  // The audit entry's target is the id of the operation, taken from the `location` header.
  records: ({ body }) => ({
    verb: body.verb,
    show: formatFilterForAudit(body.show),
    ids: body.ids,
    failed_in: body.failed_in,
    deployment: body.deployment,
  }),

  async handle({ body, signal }, services) {
    const { verb, deployment, at_most: most = Number.POSITIVE_INFINITY } = body;
    const { introspection, clock, pause, logger, random, operations } = services;
    const makeRequest: MakeOperationRequest = REQUEST_BUILDERS_BY_VERB[verb];
    // Refuse a malformed `deployment` once here, not for each invocation.
    deploymentChoiceOf(deployment, "keep", "request field");
    const onlyRuns = verb === "restart-as-new";
    const requestFor = (id: InvocationId) => ({
      ...makeRequest(id, deployment),
      ...(onlyRuns && { once: true }),
    });
    let selection = await selectionOf(body, services);
    if (onlyRuns && selection.kind === "ids") {
      const answered = await findAnsweredCalls(viewReaderOf(services.inspection), selection.ids);
      selection = { kind: "ids", ids: selection.ids.filter((id) => !answered.has(id)) };
    }
    const finder = new InvocationFinder(introspection, signal, { onlyRuns });
    if (body.dry_run) {
      return { status: 200, json: await previewOperation({ verb, selection, finder, requestFor }) };
    }
    const matching = await countSelectedInvocations(selection, finder);
    if (matching > most) {
      const message = `${matching} invocations match by now, and at_most is ${most}`;
      throw new AdminError("OPERATION_TOO_LARGE", message);
    }
    const id = operations.idOf(random.nextBytes(ID_BYTES));
    const run = new BulkOperationRun({
      id,
      verb,
      selection,
      finder,
      perSecond: body.per_second,
      matching,
      change: (invocationId) => runInvocationOperation(requestFor(invocationId), services),
      clock,
      pause,
      logger,
    });
    operations.add(run);
    return { status: 202, json: run.view(), headers: { location: `${PATH}/${id}` } };
  },
});

const listOperations = route({
  ...about,
  method: "GET",
  path: PATH,
  operationId: "list_operations",
  access: "read",
  summary: "List operations, the latest first",
  replies: { 200: "Those that run or wait, and the last 100 of each node that are over" },
  records: "nothing",

  async handle(_request, { operations }) {
    return { status: 200, json: { operations: await operations.list() } };
  },
});

const getOperation = route({
  ...about,
  method: "GET",
  path: `${PATH}/{id}`,
  operationId: "get_operation",
  access: "read",
  keepsLimits: true,
  summary: "Get the progress of an operation, and its refusals",
  replies: { 200: "The operation" },
  errors: [404, 503],
  records: "nothing",

  async handle({ params }, { operations }) {
    return { status: 200, json: await operations.find("view", params["id"] ?? "") };
  },
});

const stopOperation = route({
  ...about,
  method: "DELETE",
  path: `${PATH}/{id}`,
  operationId: "stop_operation",
  access: "change",
  keepsLimits: true,
  summary: "Stop an operation, without undoing its changes",
  replies: { 200: "The operation" },
  errors: [404, 503],
  records: "path",

  async handle({ params }, { operations }) {
    return { status: 200, json: await operations.find("stop", params["id"] ?? "") };
  },
});

/** @throws AdminError unless the body selects the invocations in exactly one way */
async function selectionOf(
  { show, ids, failed_in: failedIn }: BulkOperationBody,
  { operations }: Pick<AdminServices, "operations">,
): Promise<InvocationSelection> {
  const ways = [show, ids, failedIn].filter((way) => way !== undefined);
  if (ways.length !== 1) {
    throw new AdminError("INVALID_ARGUMENT", "Give one of 'show', 'ids' and 'failed_in'");
  }
  if (failedIn !== undefined)
    return { kind: "ids", ids: await operations.find("failed", failedIn) };
  if (ids !== undefined) return { kind: "ids", ids: [...new Set(ids.map(readId))] };
  const parsed = parseFilter(show ?? "");
  if (!parsed.ok) throw invalidField("show", parsed.problem);
  if (parsed.terms.length === 0) {
    throw invalidField("show", "it is empty; for all that have not ended, say unfinished");
  }
  const blank = findBlankWordProblem(show ?? "");
  if (blank !== undefined) throw invalidField("show", blank);
  return { kind: "show", show: show ?? "", terms: parsed.terms };
}

function readId(text: string): InvocationId {
  const parsed = parseInvocationId(text);
  if (parsed.ok) return parsed.value;
  throw invalidField("ids", parsed.error);
}

export const operationRoutes = [startOperation, listOperations, getOperation, stopOperation];
