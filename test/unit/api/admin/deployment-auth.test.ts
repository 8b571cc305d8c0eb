// Which addresses may get Google ID tokens, and from whom.
import { expect, test } from "vitest";
import { deploymentAuthSchema, requireAudienceAllowed } from "#api/admin/deployment-auth";
import { parseDeploymentConnection } from "#api/admin/deployment-request";
import { describeErrorResponse } from "#api/admin/discovery-failure";
import { Secret } from "#base/secret";
import type { StoredDeployment } from "#runtime/schema/index";

const SHOP = "https://shop-abc.a.run.app";

const parse = (uri: string, GoogleIdToken: object = {}) =>
  parseDeploymentConnection({ uri, auth: { GoogleIdToken } });

test.each([
  [`${SHOP}:443/v1?key=secret`, {}, SHOP],
  ["grpcs://Shop.test:8443", {}, "https://shop.test:8443"],
  ["http://10.1.2.3:9080/a", {}, "http://10.1.2.3:9080"],
  ["http://[::1]:9080", {}, "http://[::1]:9080"],
  ["http://shop.test", { allow_insecure_transport: true }, "http://shop.test"],
  ["https://shop.test", { audience: SHOP }, SHOP],
])("%s with %j has the audience %s", (uri, fields, audience) => {
  expect(parse(uri, fields).googleAuth?.audience).toBe(audience);
});

test.each([
  ["http://shop.test", {}, "requires an https URI"],
  ["http://10.0.0.1.shop.test", {}, "requires an https URI"],
  ["dial-in://shop", {}, "only for http"],
  [SHOP, { audience: "" }, "'auth.audience'"],
  [SHOP, { impersonate_service_account: "../a@b" }, "no service account"],
  [SHOP, { workload_identity_provider: "//iam" }, "does not exchange AWS roles"],
])("%s with %j is refused", (uri, fields, reason) => {
  expect(() => parse(uri, fields)).toThrow(reason);
});

test("an update keeps the settings, but the old origin does not stay the audience", () => {
  const account = { impersonate_service_account: "a@b" };
  const moved = (fields: object) =>
    parseDeploymentConnection({ uri: "https://new.test" }, parse(SHOP, fields)).googleAuth;

  expect(moved(account)).toEqual({ audience: "https://new.test", serviceAccount: "a@b" });
  expect(moved({ audience: "shop" })).toEqual({ audience: "shop" });
});

test.each([
  [{ uri: "http://shop.test" }, "requires an https URI"],
  [{ arn: "arn:aws:lambda:eu-west-1:123456789012:function:shop:1" }, "only for http"],
  [{ additional_headers: [["x-serverless-authorization", new Secret("")] as const] }, "Send your"],
])("the update %j is refused", (fields, reason) => {
  expect(() => parseDeploymentConnection(fields, parse(SHOP))).toThrow(reason);
});

test.each([
  ["deployer", `${SHOP}/v2`, {}, true],
  ["deployer", "https://v2---shop-abc.a.run.app", { audience: SHOP }, true],
  ["deployer", "https://approved.test/v2", { audience: SHOP }, true],
  ["admin", "https://other.test", { audience: SHOP }, true],
  ["deployer", "https://other.test", { audience: SHOP }, false],
  ["deployer", "https://v2---shop-abc.a.run.app.other.test", { audience: SHOP }, false],
  ["deployer", "https://v2---shop.test", { audience: "https://shop.test" }, false],
  ["deployer", "https://approved.test", { audience: "vault" }, false],
  [
    "deployer",
    "https://approved.test",
    { audience: SHOP, impersonate_service_account: "1" },
    false,
  ],
] as const)("may a %s send tokens to %s with %j: %s", (role, uri, fields, isAllowed) => {
  const approved = parse("https://approved.test/v1", { audience: SHOP }) as StoredDeployment;
  const document = { deployments: [approved], removed: [] };
  const identity = { name: "ci", proof: "token", roles: [role] } as const;

  const check = expect(() => requireAudienceAllowed(parse(uri, fields), identity, { document }));

  if (isAllowed) check.not.toThrow();
  else check.toThrow("Only an admin");
});

test("an error page that repeats the request's headers does not reveal the token", () => {
  const body = Buffer.from("No route. Got Bearer eyJhbGc.eyJhdWQ.c2ln-_ and more");

  const text = describeErrorResponse({ status: 500, headers: new Map(), body }, "");

  expect(text).toContain("Got Bearer *** and more");
});

test.each([
  ["impersonate_service_acount", "did you mean `impersonate_service_account`?"],
  ["account", "expected one of audience, impersonate_service_account"],
])("the unknown member %s is refused, since calls would use another identity", (name, advice) => {
  const { error } = deploymentAuthSchema.safeParse({ GoogleIdToken: { [name]: "a@b" } });

  expect(error?.issues[0]?.message).toContain(`unknown field \`${name}\`: ${advice}`);
});
