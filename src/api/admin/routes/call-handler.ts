import { z } from "zod";
import { printJson } from "#base/json-text";
import type { CallAcceptedReply } from "#core/api-types/views";
import { AdminError } from "../admin-error.ts";
import { durationSchema } from "../duration-schema.ts";
import { route } from "../route.ts";

const optionalText = z.string().min(1).optional();

export const callHandlerRoute = route({
  method: "POST",
  path: "/stet/invocations",
  operationId: "call_handler",
  access: "change",
  subject: "calls",
  keepsLimits: true,
  summary: "Call a handler, under the rules of the ingress; answers when the call is durable",
  tag: "invocation",
  body: z.strictObject({
    service: z.string(),
    handler: z.string(),
    key: z.string().optional().describe("Of an object or workflow"),
    scope: optionalText,
    limit_key: optionalText,
    input: z.unknown().optional().describe("Any JSON; left out: no input"),
    input_base64: z.base64().optional().describe("Instead of input, for other content types"),
    headers: z.record(z.string(), z.string()).optional(),
    idempotency_key: optionalText,
    delay: durationSchema().describe("Such as 10s: when the handler starts"),
  }),
  keeps: ["input"],
  replies: { 202: "The id of the invocation" },
  errors: [400, 404, 413, 422, 429, 503],
  bodySize: "payloads",
  records: ({ body }) => ({ target: [body.service, body.handler, body.key, body.scope] }),

  async handle({ body }, { sendCall, clock }) {
    const { invocationId: id, isNew: is_new } = await sendCall({
      service: body.service,
      handler: body.handler,
      key: body.key,
      scope: body.scope,
      limitKey: body.limit_key,
      idempotencyKey: body.idempotency_key,
      headers: headersOf(body.headers),
      payload: parseCallInput(body),
      startMs: body.delay === undefined ? undefined : Math.floor(clock.nowMs() + body.delay),
    });
    const json: CallAcceptedReply = { id, is_new };
    return { status: 202, json };
  },
});

const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;

/**
 * Converts a call's headers to pairs with lower-case names.
 * @throws AdminError for an invalid header name
 */
function headersOf(headers: Readonly<Record<string, string>> = {}) {
  return Object.entries(headers).map(([written, value]) => {
    const name = written.toLowerCase();
    if (HEADER_NAME.test(name)) return [name, value] as const;
    throw new AdminError("INVALID_ARGUMENT", `'${written}' is no name of a header`);
  });
}

interface GivenInput {
  readonly input?: unknown;
  readonly input_base64?: string | undefined;
}

/** @throws AdminError if both `input` and `input_base64` are given */
export function parseCallInput({ input, input_base64: encoded }: GivenInput): Uint8Array {
  if (input !== undefined && encoded !== undefined) {
    throw new AdminError("INVALID_ARGUMENT", "Give 'input' or 'input_base64', and not both");
  }
  if (encoded !== undefined) return Buffer.from(encoded, "base64");
  return input === undefined ? new Uint8Array(0) : Buffer.from(printJson(input));
}
