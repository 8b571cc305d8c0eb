import { z } from "zod";
import { forEachLimited } from "#async/for-each-limited";
import { type InvocationId, parseInvocationId } from "#core/model/index";
import type { AdminServices } from "../admin-services.ts";
import { batchIdsSchema, checkBatchSize } from "../batch.ts";
import {
  failedOperationOutcome,
  type MakeOperationRequest,
  REQUEST_BUILDERS_BY_VERB,
  runInvocationOperation,
} from "../bulk/verbs.ts";
import type {
  InvocationOperationOutcome,
  InvocationOperationRequest,
} from "../invocation-operation.ts";
import { deploymentChoiceOf } from "../path-parameters.ts";
import { type Route, route } from "../route.ts";

/** A batch starts no more operations once this much time has passed since it began. */
const STARTED_WITHIN_MS = 10_000;
const CONCURRENCY_MAX = 32;

const bodySchema = z.object({
  invocation_ids: batchIdsSchema(parseInvocationId),
  deployment: z.string().nullish().describe("Keep, Latest or an id; for resume and restart"),
});

export const batchOperationRoutes: readonly Route[] = Object.entries<MakeOperationRequest>(
  REQUEST_BUILDERS_BY_VERB,
).map(([verb, makeRequest]) =>
  route({
    method: "POST",
    path: `/internal/invocations_batch_operations/${verb}`,
    operationId: `batch_${verb.replaceAll("-", "_")}_invocations`,
    access: "change",
    subject: "invocations",
    keepsLimits: true,
    summary: `Apply ${verb} to many invocations`,
    tag: "invocation",
    body: bodySchema,
    replies: { 200: "What succeeded, and what failed with the reason" },
    errors: [400, 422],
    bodySize: "lists",
    records: ({ body }) => ({ target: [body.invocation_ids, body.deployment] }),

    async handle({ body }, services) {
      const { invocation_ids: ids } = body;
      const deployment = body.deployment ?? undefined;
      deploymentChoiceOf(deployment, "keep", "request field");
      checkBatchSize(ids);
      const outcomes = await runAll(
        ids.map((id) => makeRequest(id, deployment)),
        services,
      );
      return { status: 200, json: summarise(ids, outcomes) };
    },
  }),
);

/**
 * Runs the operations with bounded concurrency, and returns their outcomes in order. It starts none
 * after `STARTED_WITHIN_MS`, because the client would time out and receive no outcome at all.
 */
async function runAll(
  requests: readonly InvocationOperationRequest[],
  services: AdminServices,
): Promise<readonly InvocationOperationOutcome[]> {
  const outcomes: InvocationOperationOutcome[] = [];
  const { clock } = services;
  const ids = new Set(requests.map(({ invocationId }) => invocationId));
  const endMs = clock.monotonicMs() + STARTED_WITHIN_MS;
  await forEachLimited(requests, CONCURRENCY_MAX, async (request, index) => {
    const isLate = clock.monotonicMs() > endMs;
    outcomes[index] = isLate ? NOT_TRIED : await runInvocationOperation(request, services, ids);
  });
  return outcomes;
}

const NOT_TRIED = failedOperationOutcome(
  "TOO_MANY_REQUESTS",
  "Not tried, since the operations before took too long; send it again",
);

function summarise(
  ids: readonly InvocationId[],
  outcomes: readonly InvocationOperationOutcome[],
): { readonly succeeded: readonly unknown[]; readonly failed: readonly unknown[] } {
  const succeeded: unknown[] = [];
  const failed: unknown[] = [];
  for (const [index, id] of ids.entries()) {
    const outcome = outcomes[index];
    if (outcome === undefined) continue;
    if (outcome.kind === "failed") {
      failed.push({ invocation_id: id, error: outcome.reason.batch });
    } else if (outcome.kind === "restarted") {
      succeeded.push({ old_invocation_id: id, new_invocation_id: outcome.newInvocationId });
    } else {
      succeeded.push(id);
    }
  }
  return { succeeded, failed };
}
