/** The OpenAPI 3.1 description of budgets. */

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
