import { z } from "zod";
import type { AdminServices } from "../admin-services.ts";
import { sendInvocationOperation } from "../bulk/verbs.ts";
import { type InvocationOperationRequest, outcomeOrThrow } from "../invocation-operation.ts";
import { deploymentChoiceOf, invocationIdOf } from "../path-parameters.ts";
import { type Route, route } from "../route.ts";

const PATH = "/invocations/{invocation_id}";
const INDEX_MAX = 4_294_967_295;
const about = {
  access: "change",
  subject: "invocations",
  keepsLimits: true,
  tag: "invocation",
} as const;

/** Sends the operation to the invocation's partition, and throws if the partition refuses it. */
async function change(request: InvocationOperationRequest, services: AdminServices) {
  return outcomeOrThrow(await sendInvocationOperation(request, services));
}

interface PlainChange {
  readonly verb: string;
  readonly kind: Exclude<
    InvocationOperationRequest["kind"],
    "resume-invocation" | "restart-invocation"
  >;
  readonly summary: string;
  readonly replies: Readonly<Record<number, string>>;
}

/** Builds a route whose only parameter is the invocation id. */
function plainChange({ verb, kind, ...texts }: PlainChange): Route {
  return route({
    ...about,
    ...texts,
    method: "PATCH",
    path: `${PATH}/${verb}`,
    operationId: kind.replace("-", "_"),
    errors: [400, 404, 409, 503],
    records: "path",

    async handle({ params }, services) {
      const invocationId = invocationIdOf(params["invocation_id"]);
      const outcome = await change({ kind, invocationId }, services);
      return { status: outcome.kind === "accepted" ? 202 : 200 };
    },
  });
}

const resumeInvocation = route({
  ...about,
  method: "PATCH",
  path: `${PATH}/resume`,
  operationId: "resume_invocation",
  summary: "Resume an invocation",
  query: z.object({
    deployment: z.string().optional().describe("keep (default), latest, or a deployment id"),
  }),
  replies: { 200: "Resumed, with fresh retries" },
  errors: [400, 404, 409, 425, 503],
  records: ({ query }) => ({ deployment: query.deployment }),

  async handle({ params, query }, services) {
    const invocationId = invocationIdOf(params["invocation_id"]);
    const deployment = deploymentChoiceOf(query.deployment, "keep", "query parameter");
    await change({ kind: "resume-invocation", invocationId, deployment }, services);
    return { status: 200 };
  },
});

const restartInvocation = route({
  ...about,
  method: "PATCH",
  path: `${PATH}/restart-as-new`,
  operationId: "restart_as_new_invocation",
  summary: "Restart as new invocation",
  query: z.object({
    from: z
      .string()
      .regex(/^\+?\d+$/, { error: "invalid digit found in string" })
      .transform(Number)
      .refine((index) => index <= INDEX_MAX, { error: "number too large to fit in target type" })
      .default(0)
      .describe("Last journal entry that is kept; 0 keeps the input only"),
    deployment: z.string().optional().describe("keep, latest (default), or a deployment id"),
    once: z.stringbool().optional().describe("Refuse if it was restarted already"),
  }),
  replies: { 200: "A new invocation runs with the same input, and without the idempotency key" },
  errors: [400, 404, 409, 410, 422, 425, 503],
  records: ({ query }) => ({ from: query.from || undefined, deployment: query.deployment }),

  async handle({ params, query: { from, once, deployment: wanted } }, services) {
    const invocationId = invocationIdOf(params["invocation_id"]);
    const deployment = deploymentChoiceOf(wanted, "latest", "query parameter");
    const request = { kind: "restart-invocation", invocationId, from, deployment, once } as const;
    const outcome = await change(request, services);
    const newInvocationId = outcome.kind === "restarted" ? outcome.newInvocationId : undefined;
    return { status: 200, json: { new_invocation_id: newInvocationId } };
  },
});

const DELETIONS = {
  cancel: "cancel-invocation",
  kill: "kill-invocation",
  purge: "purge-invocation",
} as const;

/**
 * The deprecated route that cancels, kills or purges an invocation. It responds with 202 even if
 * the partition refuses the operation.
 */
const deleteInvocation = route({
  ...about,
  method: "DELETE",
  path: PATH,
  operationId: "delete_invocation",
  summary: "Delete an invocation (deprecated: use cancel, kill or purge)",
  query: z.object({
    mode: z
      .enum(["Cancel", "cancel", "Kill", "kill", "Purge", "purge"], {
        error: (issue) =>
          `unknown variant \`${String(issue.input)}\`, expected one of ` +
          "`Cancel`, `cancel`, `Kill`, `kill`, `Purge`, `purge`",
      })
      .transform((mode) => mode.toLowerCase() as keyof typeof DELETIONS)
      .default("cancel"),
  }),
  replies: { 202: "Accepted" },
  errors: [400, 503],
  records: ({ query }) => ({ mode: query.mode }),

  async handle({ params, query }, { partitions }) {
    const invocationId = invocationIdOf(params["invocation_id"]);
    await partitions.request(invocationId, { kind: DELETIONS[query.mode], invocationId });
    return { status: 202 };
  },
});

export const changeInvocationRoutes = [
  plainChange({
    verb: "cancel",
    kind: "cancel-invocation",
    summary: "Cancel an invocation",
    replies: {
      200: "Cancelled before it started",
      202: "Accepted: it stops at its next await point",
    },
  }),
  plainChange({
    verb: "kill",
    kind: "kill-invocation",
    summary: "Kill an invocation",
    replies: { 200: "Killed, with the invocations that it called", 202: "Accepted" },
  }),
  plainChange({
    verb: "pause",
    kind: "pause-invocation",
    summary: "Pause an invocation",
    replies: {
      200: "It was paused already",
      202: "Accepted: it is paused, or will be when the step that is running has ended",
    },
  }),
  resumeInvocation,
  restartInvocation,
  plainChange({
    verb: "purge",
    kind: "purge-invocation",
    summary: "Purge an invocation",
    replies: { 200: "Forgotten, with its result, its journal and, for workflows, its state" },
  }),
  plainChange({
    verb: "purge-journal",
    kind: "purge-journal",
    summary: "Purge an invocation journal",
    replies: { 200: "The journal is gone; result and metadata stay" },
  }),
  deleteInvocation,
];
