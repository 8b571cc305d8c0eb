import { z } from "zod";
import type { CompleteStepReply, InvocationView } from "#core/api-types/views";
import {
  formatAwakeableId,
  type InvocationId,
  type InvocationResult,
  parseAwakeableId,
  rerunTagOf,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { invocationOperationOutcome, outcomeOrThrow } from "../invocation-operation.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { stepResultDigestOf } from "../views/journal-view.ts";
import {
  findStep,
  findSteps,
  operatorResultSchemas,
  parseOperatorResult,
  stepSelectorSchema,
} from "./given-results.ts";
import { fetchInvocationView } from "./view-invocation.ts";

const POLLS_MAX = 20;
const POLL_INTERVAL_MS = 50;
/**
 * An error message lists at most this many of the awakeables and promises that an invocation
 * awaits.
 */
const NAMED_MAX = 3;

export const completeWaitRoute = route({
  method: "POST",
  path: "/stet/invocations/{invocation_id}/complete",
  operationId: "complete_wait",
  access: "change",
  subject: "invocations",
  keepsLimits: true,
  summary:
    "Give a value or a failure to an awakeable, promise or step that an invocation waits for",
  tag: "invocation",
  body: z.strictObject({
    awakeable: z.string().optional().describe("Left out with promise: the one that it waits for"),
    promise: z.string().optional(),
    step: stepSelectorSchema.describe(
      "Place in the journal, or name, of a run step that has no result",
    ),
    ...operatorResultSchemas,
  }),
  keeps: ["value"],
  replies: { 200: "What was completed" },
  errors: [400, 404, 409, 410, 413, 422, 503],
  bodySize: "payloads",
  records: ({ body }) => ({ awakeable: body.awakeable, promise: body.promise, step: body.step }),

  async handle({ params, body }, services) {
    const id = invocationIdOf(params["invocation_id"]);
    const result = parseOperatorResult(body, services);
    const view = await findView(id, services);
    if (view.ended_at !== null) {
      throw new AdminError("INVOCATION_ALREADY_COMPLETED", `The invocation '${id}' has ended`);
    }
    if (body.step !== undefined) {
      if ((body.awakeable ?? body.promise) !== undefined) {
        throw invalidField("step", "name a step, an awakeable or a promise, and only one");
      }
      const json: CompleteStepReply = {
        completed: await completeStep(id, body.step, result, services),
      };
      return { status: 200, json };
    }
    const completed = chosen(body, view);
    if ("awakeable" in completed)
      await completeAwakeable(view, completed.awakeable, result, services);
    else await completePromise(view, completed.promise, result, services);
    const json: CompleteStepReply = { completed };
    return { status: 200, json };
  },
});

async function findView(
  id: InvocationId,
  { inspection, pause }: Pick<AdminServices, "inspection" | "pause">,
): Promise<InvocationView> {
  for (let polls = 1; ; polls++) {
    const view = await fetchInvocationView(id, inspection);
    // Poll while the invocation seems to wait only for a slot: after an attempt ends, the log takes
    // a moment to record what the handler awaits.
    const isBetween = view.waiting_for.some(({ kind }) => kind === "slot");
    if (!isBetween || polls === POLLS_MAX) return view;
    await pause(POLL_INTERVAL_MS);
  }
}

type AwakeableOrPromise = Exclude<CompleteStepReply["completed"], { readonly step: number }>;

/**
 * Returns the awakeable or promise to complete: the one named in the request, or the only one that
 * the invocation awaits.
 *
 * @throws AdminError if the choice is not clear
 */
function chosen(
  body: { readonly awakeable?: string | undefined; readonly promise?: string | undefined },
  { waiting_for }: InvocationView,
): AwakeableOrPromise {
  const { awakeable, promise } = body;
  if (awakeable !== undefined && promise === undefined) return { awakeable };
  if (promise !== undefined && awakeable === undefined) return { promise };
  const known = waiting_for.flatMap((wait): AwakeableOrPromise[] => {
    if (wait.kind === "awakeable") return [{ awakeable: wait.awakeable }];
    return wait.kind === "promise" ? [{ promise: wait.promise }] : [];
  });
  const [only] = known;
  if (awakeable === undefined && only !== undefined && known.length === 1) return only;
  throw new AdminError("INVALID_ARGUMENT", explainChoice(body, known, waiting_for));
}

function explainChoice(
  { awakeable }: { readonly awakeable?: string | undefined },
  known: readonly AwakeableOrPromise[],
  waiting: InvocationView["waiting_for"],
): string {
  if (awakeable !== undefined) return "Name an 'awakeable' or a 'promise', not both";
  if (known.length > 0) {
    const some = known.slice(0, NAMED_MAX).map((each) => JSON.stringify(each));
    return `It waits for ${known.length}: add the one that you mean, such as ${some.join(" or ")}`;
  }
  const kinds = [...new Set(waiting.map(({ kind }) => kind))];
  const others = kinds.length === 0 ? "" : `, but for: ${kinds.join(", ")}`;
  const isAtStep = kinds.includes("retry") || kinds.includes("run") || kinds.includes("resume");
  const advice = isAtStep ? ". To give a step its result, name the 'step'" : "";
  return `The invocation waits for no awakeable and no promise${others}${advice}`;
}

async function completeAwakeable(
  { id, restarted_from, created_at }: InvocationView,
  awakeable: string,
  result: InvocationResult,
  services: Pick<AdminServices, "partitions" | "inspection" | "format">,
): Promise<void> {
  const parsed = parseAwakeableId(awakeable);
  if (!parsed.ok) throw invalidField("awakeable", parsed.error);
  const { invocationId, index: signal, rerunTag } = parsed.value;
  if (invocationId !== id) throw invalidField("awakeable", "it belongs to another invocation");
  const run = { restartedFrom: restarted_from ?? undefined, createdAtMs: Date.parse(created_at) };
  if (rerunTag !== rerunTagOf(id, run)) throw otherRunError(awakeable);
  // During an upgrade, skip the check for an existing result: a leader that runs the previous
  // version cannot answer queries for journal steps.
  const mayAsk = formatAllows(services.format(), "given-results");
  // The journal names an awakeable without its tag.
  const step = formatAwakeableId(invocationId, signal);
  const steps = mayAsk ? await findSteps(services, { id: invocationId, step }) : [];
  const first = steps.find(({ kind }) => kind === "signal");
  if (first !== undefined) {
    // Succeed if the awakeable already has the same result, since a client that missed the response
    // may be retrying.
    const given = result.kind === "success" ? { result: result.value } : result;
    if (first.digest === stepResultDigestOf(given)) return;
    // Refuse a second, different result: it would be recorded, but would never reach the handler.
    const message = `The awakeable '${awakeable}' has a result, which stays`;
    throw new AdminError("INVOCATION_CONFLICT", message);
  }
  const request = { kind: "append-signal", invocationId, signal, rerunTag, result } as const;
  const reply = await services.partitions.request(invocationId, request);
  if (reply.kind === "not-found") throw otherRunError(awakeable);
}

function otherRunError(awakeable: string): AdminError {
  const message =
    `The awakeable '${awakeable}' belongs to a run that a rerun has replaced. ` +
    "To answer what the new run waits for, name only the invocation";
  return new AdminError("INVOCATION_CONFLICT", message);
}

async function completePromise(
  { id, service, key, scope, service_type }: InvocationView,
  promise: string,
  result: InvocationResult,
  { partitions }: Pick<AdminServices, "partitions">,
): Promise<void> {
  if (service_type !== "workflow" || key === null) {
    throw invalidField("promise", "only workflows have promises");
  }
  const invocationId = id as InvocationId;
  const instance = { service, key, scope: scope ?? undefined };
  const request = { kind: "complete-promise", invocationId, instance, promise, result } as const;
  const reply = await partitions.request(invocationId, request);
  if (reply.kind === "done") return;
  const message = `The promise '${promise}' has a result, which stays`;
  throw new AdminError("PROMISE_ALREADY_COMPLETED", message);
}

/**
 * Supplies the result of a `run` step. The step is not retried: the invocation continues as if the
 * step had returned this result.
 */
async function completeStep(
  id: InvocationId,
  step: number | string,
  result: InvocationResult,
  services: Pick<AdminServices, "partitions" | "inspection">,
): Promise<{ readonly step: number }> {
  const { index, kind } = await findStep(services, { id, step }, true);
  if (kind !== "run") throw invalidField("step", `only runs take a result, but this is ${kind}`);
  const request = {
    kind: "resume-invocation",
    invocationId: id,
    deployment: { kind: "keep" },
    given: { index, result },
  } as const;
  const reply = await services.partitions.request(id, request);
  if (reply.kind === "refused" && reply.reason.kind === "index-out-of-range") {
    const text =
      `Step ${index} has a result, which stays. If that is a failure, the step may be tried ` +
      "again until you cancel the invocation. " +
      'After that, "stet invocations rerun" can give it another, unless it has a timeout';
    throw new AdminError("INVOCATION_CONFLICT", text);
  }
  outcomeOrThrow(invocationOperationOutcome(request, reply));
  return { step: index };
}
