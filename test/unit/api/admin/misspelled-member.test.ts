import { expect, test } from "vitest";
import { parseBody } from "#api/admin/request-body";
import type { Route } from "#api/admin/route";
import { accessRoutes } from "#api/admin/routes/access";
import { operationRoutes } from "#api/admin/routes/operations";
import { ruleRoutes } from "#api/admin/routes/rules";
import { encodeJson } from "#base/json-bytes";

const TOKEN = { name: "acme", roles: ["caller"] };

function parse(name: string, json: unknown) {
  const routes = [...accessRoutes, ...operationRoutes, ...ruleRoutes];
  const route = routes.find((each) => each.operation.name === name) as Route;
  return parseBody(route, { contentType: "application/json", bytes: encodeJson(json) }, () => {});
}

test.each([
  ["create_token", { ...TOKEN, limit: { scopes: ["acme"] } }, "limits"],
  ["create_token", { ...TOKEN, scopes: ["acme"] }, "limits.scopes"],
  ["create_token", { ...TOKEN, expiresIn: "1h" }, "expires_in"],
  ["start_operation", { verb: "kill", show: "paused", atMost: 5 }, "at_most"],
  ["put_rules", [{ pattern: "a", limits: { rate: ["5/1m"] } }], "rates"],
])("%s refuses %j, and names %s", async (name, json, meant) => {
  await expect(parse(name, json)).rejects.toThrow(`did you mean \`${meant}\`?`);
});

test.each([
  ["create_token", { ...TOKEN, description: "for the shop" }],
  ["upsert_rules", [{ pattern: "a", limits: { concurrancy: 1 } }]],
])("%s goes on ignoring the unknown member of %j", async (name, json) => {
  await expect(parse(name, json)).resolves.toBeDefined();
});
