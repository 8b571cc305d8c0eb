import { z } from "zod";
import { ServerError } from "#core/errors/index";
import { AdminError } from "../admin-error.ts";
import { route } from "../route.ts";

export const sqlQueryRoute = route({
  method: "POST",
  path: "/query",
  operationId: "query",
  access: "read-payloads",
  withholdsPayloads: true,
  keepsLimits: true,
  subject: "everything",
  summary: "Query the state of the system with SQL",
  tag: "introspection",
  body: z.object({ query: z.string().describe("One SQL statement") }),
  replies: { 200: "Rows: JSON if exactly that is accepted, else an Arrow IPC stream" },
  errors: [400, 422, 500, 503],
  bodySize: "text",
  records: async ({ body }) => {
    const { summarizeForAudit } = await import("#api/introspection/audit-summary");
    return { ...(await summarizeForAudit(body.query)) };
  },

  async handle({ body, accept, signal }, { introspection }) {
    if (introspection === undefined) {
      throw new AdminError("QUERY_UNAVAILABLE", "Query service not available", {
        form: "message-only",
      });
    }
    const format = accept === "application/json" ? "json" : "arrow";
    try {
      return { status: 200, stream: await introspection.query(body.query, format, { signal }) };
    } catch (error) {
      throw refusal(error) ?? error;
    }
  },
});

/**
 * Converts the error of an SQL query to an admin error whose body has only a message. Returns
 * undefined unless it is a `ServerError`.
 */
function refusal(error: unknown): AdminError | undefined {
  if (!(error instanceof ServerError)) return undefined;
  const { code, message } = error;
  const headers: Record<string, string> =
    code === "TOO_MANY_REQUESTS" ? { "retry-after": "1" } : {};
  return new AdminError(code, message, { form: "message-only", headers, cause: error });
}
