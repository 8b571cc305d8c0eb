import { expect, test, vi } from "vitest";
import type { IdentityProvider } from "#security/oidc/identity-provider";
import { providerTokenAuthenticator } from "#security/oidc/provider-tokens";
import { stub } from "../../stub.ts";

const CLAIMS = { iss: "login", sub: "ada", aud: "app", groups: ["staff"], exp: 600.0005 };
const MCP = ["address"];
const FOR_MCP = { roles: { staff: "caller" }, mcp: { audiences: ["app"] } };
const GOOGLE = { ...FOR_MCP, mcp: { audiences: ["app"], tokenInfoUrl: "info" } };

function open(sections: readonly object[], change = {}) {
  const claims = { ...CLAIMS, ...change };
  const node = { nowMs: 1_000, keys: {} };
  const check = vi.fn(async () => claims);
  const common = { issuer: "login", audiences: ["app"], nameClaim: "sub", roleClaim: "groups" };
  const providers = sections.map((own) =>
    stub<IdentityProvider>({
      settings: { ...common, roles: { staff: "admin" }, ...own },
      presentKeys: () => node.keys,
      verify: check,
    }),
  );
  const authenticator = providerTokenAuthenticator(
    providers,
    stub({ nowMs: () => node.nowMs }),
    stub({ claimsOf: check }),
  );
  const jwt = `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c`;
  const identify = async (audiences?: string[], token = jwt) =>
    authenticator.identify(stub({ headers: { authorization: `Bearer ${token}` }, audiences }));
  return { node, check, identify };
}

test.each([
  [undefined, "app", "admin", ["app"]],
  [MCP, "app", "caller", ["address", "app"]],
  [MCP, "address", "caller", ["address", "app"]],
])("at the MCP addresses %j, a token for %s has the role %s", async (at, aud, role, audiences) => {
  const { identify, check } = open([{ audiences: [], roles: { staff: "reader" } }, {}, FOR_MCP], {
    aud,
  });

  expect(await identify(at)).toMatchObject({
    name: "ada",
    issuer: "login",
    roles: [role],
    expiresAtMs: 600_000,
  });
  expect(check.mock.lastCall).toMatchObject([expect.any(String), { audiences }]);
});

test.each([
  ["a JWT", undefined, 600_000],
  ["a token of Google", "ya29.a", 301_000],
])("%s is checked again when its time is up", async (_, token, untilMs) => {
  const { node, check, identify } = open([GOOGLE]);
  const counts: number[] = [];

  for (node.nowMs of [1_000, untilMs - 1, untilMs]) {
    expect(await identify(MCP, token)).toMatchObject({ name: "ada" });
    counts.push(check.mock.calls.length);
  }

  expect(counts).toEqual([1, 1, 2]);
});

test("a token is checked again after a change of its provider's keys", async () => {
  const { node, check, identify } = open([{}]);
  await identify();

  node.keys = {};
  await identify();

  expect(check).toHaveBeenCalledTimes(2);
});

test.each([
  ["on another route", GOOGLE, undefined, "ya29.a"],
  ["without its setting", FOR_MCP, MCP, "ya29.a"],
  ["about another secret", GOOGLE, MCP, "stet_a"],
])("Google is not asked %s", async (_, section, addresses, token) => {
  expect(await open([section]).identify(addresses, token)).toBeUndefined();
});

test.each([
  [{ aud: "address" }, "is not for app"],
  [{ iss: "other" }, "is from other"],
  [{ iss: 7 }, "is from nobody"],
])("a token with %j is refused", async (claims, text) => {
  await expect(open([GOOGLE], claims).identify(MCP, "ya29.a")).rejects.toThrow(text);
});
