import { z } from "zod";
import { invalidField } from "../admin-error.ts";
import type { Rerun } from "../console/api-types.ts";
import { operationOutcome, outcomeOrThrow } from "../invocation-operation.ts";
import { deploymentChoiceOf, invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { payloadOf } from "./call-handler.ts";
import { findStep, resultFields, resultOf, stepField } from "./given-results.ts";
import { readInvocation } from "./view-invocation.ts";

const TAKES_RESULTS: ReadonlySet<string> = new Set(["run", "call", "signal"]);

export const rerunInvocation = route({
  method: "POST",
  path: "/stet/invocations/{invocation_id}/rerun",
  operationId: "rerun_invocation",
  access: "change",
  // With an input of the client's choice, it is as good as a call.
  subject: "calls",
  keepsLimits: true,
  summary: "Run an ended invocation again, from any step, with another input or result",
  tag: "invocation",
  body: z.strictObject({
    step: stepField.describe(
      "Place in the journal, or name. Earlier steps keep their results. This one runs again, " +
        "or gets value or failure instead. Left out: all steps run again",
    ),
    ...resultFields,
    input: z.unknown().optional().describe("Any JSON; left out: the same input"),
    input_base64: z.base64().optional().describe("Instead of input, for other content types"),
    content_type: z.string().max(1_000).optional().describe("Left out: what the handler takes"),
    deployment: z.string().optional().describe("keep, latest (default), or a deployment id"),
  }),
  keeps: ["value|input"],
  replies: { 200: "The id of the new invocation" },
  errors: [400, 404, 409, 410, 413, 422, 425, 503],

  async handle({ params, body }, services) {
    const id = invocationIdOf(params["invocation_id"]);
    const deployment = deploymentChoiceOf(body.deployment, "latest", "request field");
    const isGiven = body.value !== undefined || body.failure !== undefined;
    if (isGiven && body.step === undefined)
      throw invalidField("step", "name the step that gets it");
    const { step_count: count, service, handler } = await readInvocation(id, services.inspection);
    const hasInput = body.input !== undefined || body.input_base64 !== undefined;
    if (!hasInput && body.content_type !== undefined) {
      throw invalidField("content_type", "it describes a new input, so give one");
    }
    const input = hasInput ? payloadOf(body) : undefined;
    const inputType =
      input &&
      services.payloadRules.checkInput({ service, handler, payload: input }, body.content_type);
    // Without a journal, the partition says why it refuses.
    const { index = 0, kind = "run" } =
      body.step === undefined || count === 0
        ? {}
        : await findStep(services, { id, step: body.step });
    if (isGiven && !TAKES_RESULTS.has(kind)) {
      throw invalidField("step", `runs, calls and signals take a result, but this is ${kind}`);
    }
    const request = {
      ...({ kind: "restart-invocation", invocationId: id, deployment } as const),
      from: isGiven ? index : Math.max(0, index - 1),
      input,
      inputType,
      given: isGiven ? { index, result: resultOf(body, services) } : undefined,
    };
    const reply = await services.partitions.request(id, request);
    const outcome = outcomeOrThrow(operationOutcome(request, reply));
    const json: Rerun = { id: outcome.kind === "restarted" ? outcome.newInvocationId : id };
    return { status: 200, json };
  },
});
