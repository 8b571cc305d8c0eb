import { z } from "zod";
import { AdminError, invalidField } from "../admin-error.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { type Route, type RouteReply, route } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import { payloadPreviewOf } from "../views/payload-preview.ts";
import { encodedJsonReply, invocationNotFoundError } from "./view-invocation.ts";

const STEPS_MAX = 5_000;
const PREVIEW_DEFAULT = 120;
const PREVIEW_MAX = 64 * 1024;
const PATH = "/stet/invocations/{invocation_id}/journal";
const about = {
  method: "GET",
  access: "read-payloads",
  subject: "invocations",
  keepsLimits: true,
  tag: "invocation",
  errors: [400, 404, 503],
} as const;

const viewJournal = route({
  ...about,
  path: PATH,
  operationId: "view_journal",
  summary:
    "Get the steps of an invocation as columns, with the beginning of their inputs " +
    "and results",
  query: z.object({
    from: queryIntegerSchema().default(0).describe("Place of the first step"),
    limit: queryIntegerSchema(1).max(STEPS_MAX).default(STEPS_MAX),
    preview: queryIntegerSchema()
      .max(PREVIEW_MAX)
      .default(PREVIEW_DEFAULT)
      .describe("Bytes of each payload; fewer steps are answered at a time if they are many"),
  }),
  replies: { 200: "Steps, failed attempts, and next unless these are the last" },
  records: "path",

  async handle({ params, query: { from, limit, preview: previewBytes } }, { inspection }) {
    const id = invocationIdOf(params["invocation_id"]);
    const partitionId = inspection.partitionOf(id);
    const journalQuery = { partitionId, id, from, limit, previewBytes };
    const view = await queryPartition(inspection, "console.journal", journalQuery);
    if (view === undefined) throw invocationNotFoundError(id);
    return encodedJsonReply(view);
  },
});

const payloadOf = (part: "input" | "result", summary: string): Route =>
  route({
    ...about,
    path: `${PATH}/{index}/${part}`,
    operationId: `get_step_${part}`,
    summary,
    replies: { 200: "The bytes" },
    records: "path",

    async handle({ params }, { inspection }) {
      const id = invocationIdOf(params["invocation_id"]);
      const index = Number(params["index"]);
      if (!Number.isSafeInteger(index) || index < 0) throw invalidField("index", "it is no number");
      const partitionId = inspection.partitionOf(id);
      const payload = await queryPartition(inspection, "console.payload", {
        partitionId,
        id,
        index,
        part,
      });
      if (payload === undefined) {
        throw new AdminError("NOT_FOUND", `There is no ${part} of step ${index} of '${id}'`);
      }
      return attachmentReply(payload, `${id}-${index}-${part}`);
    },
  });

export const journalRoutes = [
  viewJournal,
  payloadOf("input", "Get the input of a step, as a file"),
  payloadOf("result", "Get the result of a step, as a file"),
];

const CHUNK_BYTES = 64 * 1024;

/**
 * Returns a user's payload as a download, so that no browser renders it as a page of this server.
 */
export function attachmentReply(payload: Uint8Array, name: string): RouteReply {
  const headers = {
    "content-length": String(payload.length),
    "content-disposition": `attachment; filename="${name}.${endingOf(payload)}"`,
    "x-content-type-options": "nosniff",
    "content-security-policy": "sandbox",
  };
  const stream = { contentType: "application/octet-stream", chunks: chunksOf(payload) };
  return { status: 200, headers, stream };
}

async function* chunksOf(payload: Uint8Array): AsyncIterable<Uint8Array> {
  for (let at = 0; at < payload.length; at += CHUNK_BYTES) {
    yield payload.subarray(at, at + CHUNK_BYTES);
  }
}

function endingOf(payload: Uint8Array): string {
  const { text, isText } = payloadPreviewOf(payload, CHUNK_BYTES);
  if (!isText) return "bin";
  return /^\s*(?:[[{"\d-]|true|false|null)/.test(text) ? "json" : "txt";
}
