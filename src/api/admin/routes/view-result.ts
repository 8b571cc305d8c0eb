import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import type { InvocationOutcome, PayloadPage } from "#core/api-types/views";
import { invalidField } from "../admin-error.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import type { PayloadsResponse } from "../views/whole-payloads.ts";
import { invocationNotFoundError } from "./view-invocation.ts";

const IDS_MAX = 100;
const PAGE_BYTES = 4 * 1024 * 1024;

export const invocationResultRoute = route({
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
  records: "path",

  async handle({ params }, { partitions }) {
    const invocationId = invocationIdOf(params["invocation_id"]);
    const request = { kind: "get-invocation-output", invocationId } as const;
    const reply = await partitions.request(invocationId, request);
    if (reply.kind === "not-completed") return { status: 200, json: {} };
    if (reply.kind !== "result") throw invocationNotFoundError(invocationId);
    const { result } = reply;
    const json: InvocationOutcome =
      result.kind === "success"
        ? { value_base64: Buffer.from(result.value).toString("base64") }
        : { failure: { code: result.failure.code, message: result.failure.message } };
    return { status: 200, json };
  },
});

export const invocationPayloadsRoute = route({
  method: "GET",
  path: "/stet/payloads",
  operationId: "view_payloads",
  access: "read-payloads",
  subject: "invocations",
  keepsLimits: true,
  summary: "Get the whole inputs and results of several invocations",
  tag: "invocation",
  query: z.object({
    ids: z
      .string()
      .transform((text) => [...new Set(text.split(","))])
      .describe(`Up to ${IDS_MAX}, with commas between them`),
  }),
  replies: { 200: "Payloads in base64 by id, and the ids to ask for again" },
  errors: [400, 503],
  records: ({ query }) => ({ target: [query.ids] }),

  async handle({ query }, { inspection }) {
    const all = query.ids.map((id) => invocationIdOf(id, "ids"));
    if (all.length > IDS_MAX) throw invalidField("ids", `name at most ${IDS_MAX}`);
    const [payloads, left] = [{}, [] as string[]];
    let bytesMax = PAGE_BYTES;
    for (const [partitionId, ids] of Map.groupBy(all, (id) => inspection.partitionOf(id))) {
      if (bytesMax <= 0) {
        left.push(...ids);
        continue;
      }
      const answer = await queryPartition(inspection, "console.payloads", {
        partitionId,
        ids,
        bytesMax,
      });
      if (answer === undefined) continue;
      const found = decodeJson<PayloadsResponse>(answer);
      Object.assign(payloads, found.payloads);
      left.push(...found.left);
      bytesMax -= found.bytes;
    }
    const json: PayloadPage = { payloads, left };
    return { status: 200, json };
  },
});
