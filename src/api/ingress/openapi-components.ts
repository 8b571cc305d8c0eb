import { BUDGET_SCHEMA } from "./openapi-budgets.ts";

type JsonObject = Readonly<Record<string, unknown>>;

/** Reference to a component of the same document. */
export function openApiComponentRef(
  kind: "parameters" | "responses" | "schemas",
  name: string,
): JsonObject {
  return { $ref: `#/components/${kind}/${name}` };
}

function pathParameter(name: string, description?: string): JsonObject {
  const documented = description === undefined ? {} : { description };
  return { name, in: "path", required: true, ...documented, schema: { type: "string" } };
}

/** Parameters that operations refer to. */
export const OPENAPI_PARAMETERS: JsonObject = {
  delay: {
    name: "delay",
    in: "query",
    required: false,
    description: "How long to wait before the handler starts: `10s`, `1h 30m`, or ISO 8601.",
    example: "10s",
    schema: { type: "string" },
  },
  idempotencyKeyHeader: {
    name: "idempotency-key",
    in: "header",
    required: false,
    description: "Requests with the same key run the handler once and get the same answer.",
    schema: { type: "string" },
  },
  invocationId: pathParameter("invocationId", "As the answer of a call or send gives it."),
  key: pathParameter("key"),
  limitKeyHeader: {
    name: "x-restate-limit-key",
    in: "header",
    required: false,
    description: "One or two names, as in `tenant/user`: rules limit what runs under them at once.",
    schema: { type: "string" },
  },
  scope: pathParameter("scope", "Keys, limits and idempotency keys count within their scope."),
};

function errorResponse(description: string, example: JsonObject): JsonObject {
  const schema = openApiComponentRef("schemas", "RestateError");
  return { description, content: { "application/json": { schema, example } } };
}

/** Responses that operations refer to. */
export const OPENAPI_RESPONSES: JsonObject = {
  GenericError: errorResponse("Error response", {
    code: 500,
    message: "Internal server error",
    source: "invocation",
  }),
  InvocationNotFoundError: errorResponse("Invocation not found", {
    message: "invocation not found",
    source: "ingress",
  }),
  InvocationNotReadyError: errorResponse("Invocation still running, output is not ready yet", {
    message: "the invocation exists but has not completed yet",
    source: "ingress",
  }),
  Send: {
    description: "Send response",
    content: {
      "application/json": {
        example: { invocationId: "inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hbz", status: "Accepted" },
        schema: {
          title: "RestateSendResponse",
          type: "object",
          additionalProperties: false,
          required: ["invocationId", "status"],
          properties: {
            invocationId: { type: "string" },
            status: { type: "string", enum: ["Accepted", "PreviouslyAccepted"] },
            executionTime: {
              type: "string",
              format: "date-time",
              description: "When the handler starts, if a delay was asked for",
            },
          },
        },
      },
    },
  },
};

const FAILURE_PROPERTIES: JsonObject = {
  code: { type: "number", title: "error code" },
  message: { type: "string", title: "Error message" },
  stacktrace: { type: "string", title: "Stacktrace of the error" },
  metadata: {
    type: "object",
    title: "Additional metadata map",
    additionalProperties: { type: "string" },
  },
};

const ERROR_SCHEMA: JsonObject = {
  title: "RestateError",
  description: "Error of the ingress, or terminal failure of the invocation",
  type: "object",
  additionalProperties: false,
  required: ["message", "source"],
  properties: {
    ...FAILURE_PROPERTIES,
    budget: { ...BUDGET_SCHEMA, description: "The budget that has refused the call" },
    source: {
      type: "string",
      title: "Error source",
      description:
        "`ingress`: the request was not carried out, the status says why. " +
        "`invocation`: the handler failed, the status is its own. " +
        "Repeated in the header `x-restate-error-source`.",
      enum: ["ingress", "invocation"],
    },
  },
};

const STATUS_SCHEMA: JsonObject = {
  title: "RestateInvocationStatus",
  description: "How far an invocation is",
  type: "object",
  additionalProperties: false,
  required: ["stage"],
  properties: {
    stage: {
      type: "string",
      description: "`created`: accepted, and not started yet; `completed`: with or without success",
      enum: ["created", "started", "completed"],
    },
    paused: { type: "boolean", description: "Only of invocations that wait to be resumed" },
    error: {
      type: "object",
      description: "Only of invocations that have failed",
      required: ["code", "message"],
      properties: FAILURE_PROPERTIES,
    },
  },
};

function targetSchema(target: string, required: readonly string[], optional: readonly string[]) {
  const names = [...required, ...optional];
  return {
    type: "object",
    required: ["target", ...required],
    properties: {
      target: { type: "string", enum: [target] },
      ...Object.fromEntries(names.map((name) => [name, { type: "string" }])),
    },
  };
}

/**
 * Schemas that operations refer to. They have Restate's names, so that generated clients stay
 * compatible.
 */
export const OPENAPI_SCHEMAS: JsonObject = {
  RestateError: ERROR_SCHEMA,
  RestateInvocationStatus: STATUS_SCHEMA,
  RestateInvocationTarget: {
    title: "RestateInvocationTarget",
    description: "An invocation by its id, by the key of a workflow, or by its idempotency key",
    oneOf: [
      targetSchema("invocation", ["invocationId"], []),
      targetSchema("workflow", ["workflowName", "workflowKey"], ["scope"]),
      targetSchema(
        "idempotentInvocation",
        ["service", "handler", "idempotencyKey"],
        ["scope", "key"],
      ),
    ],
  },
};

/** Tags that group the operations. */
export const OPENAPI_TAGS: readonly JsonObject[] = [
  { name: "Send to handler", description: "Send to handler" },
  {
    name: "Invocations output and status",
    description: "Wait for an invocation, read its result, or ask how far it is",
  },
];
