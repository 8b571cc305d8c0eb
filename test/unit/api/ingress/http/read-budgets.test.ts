import { expect, test } from "vitest";
import { ingressFor } from "../guards/support.ts";

test.each([
  ["caller", undefined, 200],
  ["caller", { scopes: ["acme"] }, 200],
  ["caller", { scopes: ["acme"], keys: ["a"] }, 403],
  ["end-user", { scopes: ["acme"], keys: ["a"] }, 200],
  ["end-user", { scopes: ["beta"] }, 403],
])("the role %s with the limits %j gets %i for acme's budgets", async (role, limits, status) => {
  const budgets = { limitScopes: () => ({ shared: [], scoped: [] }), read: async () => [] };
  const { ingress } = ingressFor({ roles: [role], limits }, { budgets });

  expect((await ingress.send("GET", "/stet.limits/@acme")).status).toBe(status);
});
