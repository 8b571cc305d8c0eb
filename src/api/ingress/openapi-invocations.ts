/** Routes about invocations, which are the same for every service. */
import { openApiComponentRef } from "./openapi-components.ts";

type JsonObject = Readonly<Record<string, unknown>>;

const RESULT: JsonObject = {
  description: "The result of the handler, with its own content type",
};
const STATUS: JsonObject = {
  description: "How far the invocation is",
  content: {
    "application/json": { schema: openApiComponentRef("schemas", "RestateInvocationStatus") },
  },
};
const NOT_READY: JsonObject = {
  "470": openApiComponentRef("responses", "InvocationNotReadyError"),
};

/** The operations on an existing invocation, by their name in the path. */
const OPERATIONS: Readonly<Record<string, { readonly [field: string]: unknown }>> = {
  attach: {
    operationId: "attachInvocation",
    summary: "Attach to invocation",
    description: "Wait for the invocation to end, and get its result.",
    success: RESULT,
    others: {},
  },
  output: {
    operationId: "getInvocationOutput",
    summary: "Get invocation output",
    description: "Get the result of the invocation if it has ended.",
    success: RESULT,
    others: NOT_READY,
  },
  status: {
    operationId: "getInvocationStatus",
    summary: "Get invocation status",
    description: "Ask whether the invocation has started, and whether it has ended.",
    success: STATUS,
    others: {},
  },
};

/**
 * Two paths for each operation: one takes the invocation id, the other a workflow key or
 * idempotency key.
 */
export const OPENAPI_INVOCATION_PATHS: JsonObject = Object.assign(
  {},
  ...Object.entries(OPERATIONS).map(([name, operation]) => {
    const { operationId, summary, description, success, others } = operation;
    const common = {
      tags: ["Invocations output and status"],
      description,
      responses: {
        "200": success,
        "404": openApiComponentRef("responses", "InvocationNotFoundError"),
        ...(others as JsonObject),
        default: openApiComponentRef("responses", "GenericError"),
      },
    };
    const target = { schema: openApiComponentRef("schemas", "RestateInvocationTarget") };
    return {
      [`/restate/${name}/{invocationId}`]: {
        get: {
          ...common,
          operationId,
          summary: `${summary} by id`,
          parameters: [openApiComponentRef("parameters", "invocationId")],
        },
      },
      [`/restate/${name}`]: {
        post: {
          ...common,
          operationId: `${operationId}ByTarget`,
          summary: `${summary} by target`,
          requestBody: { required: true, content: { "application/json": target } },
        },
      },
    };
  }),
);
