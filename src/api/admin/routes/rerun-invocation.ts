import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import { findKeptKeyProblem } from "#core/api-types/reruns";
import type { InvocationView, RerunReply } from "#core/api-types/views";
import { formatAllows } from "#core/records/formats";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { toAdminError } from "../error-mapping.ts";
import { invocationOperationOutcome, outcomeOrThrow } from "../invocation-operation.ts";
import { deploymentChoiceOf, invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import type { RerunStateComparison, RerunStateQuery } from "../views/kept-state.ts";
import { parseCallInput } from "./call-handler.ts";
import {
  findStep,
  operatorResultSchemas,
  parseOperatorResult,
  stepSelectorSchema,
} from "./given-results.ts";
import { fetchInvocationView } from "./view-invocation.ts";

const TAKES_RESULTS: ReadonlySet<string> = new Set(["run", "call", "signal"]);

export const rerunInvocationRoute = route({
  method: "POST",
  path: "/stet/invocations/{invocation_id}/rerun",
  operationId: "rerun_invocation",
  access: "change",
  // A rerun can take any input, so it needs the same permission as a call.
  subject: "calls",
  keepsLimits: true,
  summary: "Run an ended invocation again, from any step, with another input or result",
  tag: "invocation",
  body: z.strictObject({
    step: stepSelectorSchema.describe(
      "Place in the journal, or name. Earlier steps keep their results. This one runs again, " +
        "or gets value or failure instead. Left out: all steps run again",
    ),
    ...operatorResultSchemas,
    input: z.unknown().optional().describe("Any JSON; left out: the same input"),
    input_base64: z.base64().optional().describe("Instead of input, for other content types"),
    content_type: z.string().max(1_000).optional().describe("Left out: what the handler takes"),
    deployment: z.string().optional().describe("keep, latest (default), or a deployment id"),
    keep_key: z
      .boolean()
      .default(false)
      .describe("Replace a failed call under its id and idempotency key; a workflow always does"),
    force: z
      .boolean()
      .default(false)
      .describe("Also if the state of the object has changed since the kept steps used it"),
  }),
  keeps: ["value|input"],
  replies: { 200: "The id of the new invocation" },
  errors: [400, 404, 409, 410, 413, 422, 425, 503],
  bodySize: "payloads",
  records: ({ body }) => ({
    target: [body.deployment],
    step: body.step,
    given: (["input", "input_base64", "value", "failure"] as const).filter(
      (name) => body[name] !== undefined,
    ),
    force: body.force || undefined,
    keep_key: body.keep_key || undefined,
  }),

  async handle({ params, body }, services) {
    const id = invocationIdOf(params["invocation_id"]);
    const deployment = deploymentChoiceOf(body.deployment, "latest", "request field");
    const isGiven = body.value !== undefined || body.failure !== undefined;
    if (isGiven && body.step === undefined)
      throw invalidField("step", "name the step that gets it");
    const ended = await fetchInvocationView(id, services.inspection);
    const { step_count: count, service, handler } = ended;
    const keepsKey = body.keep_key || ended.service_type === "workflow" || undefined;
    if (keepsKey) requireReplaceable(ended);
    const hasInput = body.input !== undefined || body.input_base64 !== undefined;
    if (!hasInput && body.content_type !== undefined) {
      throw invalidField("content_type", "it describes a new input, so give one");
    }
    const input = hasInput ? parseCallInput(body) : undefined;
    const inputType =
      input &&
      services.payloadRules.checkInput({ service, handler, payload: input }, body.content_type);
    // If there is no journal, skip the lookup: the partition refuses the rerun and gives the
    // reason.
    const { index = 0, kind = "run" } =
      body.step === undefined || count === 0
        ? {}
        : await findStep(services, { id, step: body.step });
    if (isGiven && !TAKES_RESULTS.has(kind)) {
      throw invalidField("step", `runs, calls and signals take a result, but this is ${kind}`);
    }
    const from = isGiven ? index : Math.max(0, index - 1);
    const given = isGiven ? { index, result: parseOperatorResult(body, services) } : undefined;
    const isChecked = from > 0 && ended.service_type !== "service" && !body.force;
    const checksAtStart = isChecked && formatAllows(services.format(), "checked-reruns");
    if (isChecked) await requireSameState(services, { id, from }, checksAtStart);
    const request = {
      kind: "restart-invocation",
      invocationId: id,
      deployment,
      from,
      input,
      inputType,
      given,
      keepsKey,
      checksState: checksAtStart ? true : undefined,
    } as const;
    const reply = await services.partitions.request(id, request);
    const outcome = outcomeOrThrow(invocationOperationOutcome(request, reply));
    const json: RerunReply = { id: outcome.kind === "restarted" ? outcome.newInvocationId : id };
    return { status: 200, json };
  },
});

function requireReplaceable({ id, service_type, idempotency_key, state }: InvocationView): void {
  const problem = findKeptKeyProblem({
    isOfWorkflow: service_type === "workflow",
    hasIdempotencyKey: idempotency_key !== null,
    hasSucceeded: state === "succeeded",
  });
  if (problem === undefined) return;
  throw new AdminError("RESTART_NOT_SUPPORTED", `${id} cannot run again under its key. ${problem}`);
}

/**
 * A rerun keeps the first steps of a journal. This checks that the object's state still matches
 * what those steps read or wrote.
 *
 * @param checksAtStart whether the leader compares again when the rerun acquires the object's lock
 * @throws AdminError if the state has changed, or a change cannot be ruled out
 */
async function requireSameState(
  { inspection }: AdminServices,
  query: RerunStateQuery,
  checksAtStart: boolean,
): Promise<void> {
  const partitionId = inspection.partitionOf(query.id);
  const answer = await queryPartition(inspection, "console.kept-state", {
    partitionId,
    ...query,
  }).catch((error: unknown) => {
    // During an upgrade, tolerate an unavailable partition: its leader may run the previous
    // version, which does not support this query.
    if (checksAtStart || toAdminError(error)?.code !== "PARTITION_UNAVAILABLE") throw error;
  });
  const kept = answer === undefined ? undefined : decodeJson<RerunStateComparison>(answer);
  if (kept !== undefined && kept.differences.length > 0) {
    const lines = [
      "Nothing was started: the state has changed since the kept steps used it.",
      ...kept.differences.map((line) => `  ${line}`),
      "The handler would continue with the old values. Rerun from an earlier step, or force it.",
    ];
    throw new AdminError("RERUN_STATE_CHANGED", lines.join("\n"));
  }
  if (checksAtStart || kept?.mayChange === false) return;
  throw new AdminError(
    "UPGRADE_UNFINISHED",
    'Until "stet cluster finish-upgrade", Stet can check the state for a rerun only while ' +
      "the key is free and an upgraded node leads its partition. Try again, or force it",
  );
}
