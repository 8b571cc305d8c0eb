/** The OpenAPI 3.1 description of budgets. */
import { LIMITS_SERVICE } from "#core/model/index";

type JsonObject = Readonly<Record<string, unknown>>;

export const BUDGET_SCHEMA: JsonObject = {
  type: "object",
  required: ["level", "unit", "amount", "per", "resets_at"],
  properties: {
    level: { type: "string", description: "The level of a limit, such as model/acme" },
    unit: { type: "string", description: "calls, or a unit that handlers name" },
    amount: { type: "integer" },
    left: { type: "integer", description: "A refusal by a shared level omits it" },
    per: { type: "string", enum: ["hour", "day", "month"] },
    resets_at: { type: "string", format: "date-time" },
  },
};

/** Returns the paths at which a tenant reads its budgets, if the service has limits by scope. */
export function budgetOpenApiPaths(
  limits: readonly string[],
  shared: { readonly scope: JsonObject; readonly error: JsonObject },
): JsonObject {
  if (limits.length === 0) return {};
  const properties = { budgets: { type: "array", items: BUDGET_SCHEMA } };
  const schema = { type: "object", required: ["budgets"], properties };
  const responses = {
    "200": { description: "The budgets in force", content: { "application/json": { schema } } },
    default: shared.error,
  };
  // Handler names contain no dots, so these operation ids cannot collide with those of handlers.
  const get = (name: string, summary: string, ...more: JsonObject[]) => ({
    get: { operationId: `limits.${name}`, summary, parameters: [shared.scope, ...more], responses },
  });
  const names = { type: "string", enum: limits };
  const limit = { name: "limit", in: "path", required: true, schema: names };
  const path = ["", LIMITS_SERVICE, "@{scope}"].join("/");
  return {
    [path]: get("scopeBudgets", "Read the budgets of a scope"),
    [[path, "{limit}"].join("/")]: get("budgets", "Read a scope's budgets under a limit", limit),
  };
}
