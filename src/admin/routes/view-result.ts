import type { InvocationOutcome } from "../console/api-types.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { unknownInvocation } from "./view-invocation.ts";

export const viewResult = route({
  method: "GET",
  path: "/stet/invocations/{invocation_id}/result",
  operationId: "view_result",
  access: "read-payloads",
  subject: "invocations",
  keepsLimits: true,
  summary: "Get the result of an invocation, also if its journal is not kept",
  tag: "invocation",
  replies: { 200: "Its value or its failure; neither while it has not ended" },
  errors: [400, 404, 503],

  async handle({ params }, { partitions }) {
    const invocationId = invocationIdOf(params["invocation_id"]);
    const request = { kind: "get-invocation-output", invocationId } as const;
    const reply = await partitions.request(invocationId, request);
    if (reply.kind === "not-completed") return { status: 200, json: {} };
    if (reply.kind !== "result") throw unknownInvocation(invocationId);
    const { result } = reply;
    const json: InvocationOutcome =
      result.kind === "success"
        ? { value_base64: Buffer.from(result.value).toString("base64") }
        : { failure: { code: result.failure.code, message: result.failure.message } };
    return { status: 200, json };
  },
});
