import { expect, test } from "vitest";
import { wrongAudienceError } from "#security/oidc/audience";
import { stub } from "../../stub.ts";

test.each([
  [[], "only for MCP tools"],
  [["a"], "not for a."],
  [["a", "b"], "not for a or b."],
])("a provider with the audiences %j says %j", (audiences, text) => {
  expect(wrongAudienceError({ aud: "x" }, stub({ audiences }), "Login").message).toContain(text);
});
