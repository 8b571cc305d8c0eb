import { expect, test, vi } from "vitest";
import { GoogleTokens } from "#security/oidc/google-tokens";
import type { IdentityProvider } from "#security/oidc/identity-provider";
import { stub } from "../../stub.ts";

const provider = stub<IdentityProvider>({
  settings: { title: "Google", issuer: "issuer", mcp: { tokenInfoUrl: "info" } },
  metadata: async () => ({ server: { userinfo_endpoint: "user" } }),
});

function open(status = 200, info: object = { aud: "app", exp: "1" }) {
  const fetch = vi.fn(async (url: unknown) =>
    stub<Response>({
      ok: status === 200,
      status,
      json: async () => (url === "info" ? info : { sub: "ada", aud: "other", iss: "other" }),
    }),
  );
  const google = new GoogleTokens(fetch);
  return { fetch, check: (token = "t") => google.claimsOf(token, provider) };
}

test("requests with one token share a check while it runs", async () => {
  const { fetch, check } = open();

  const found = [...(await Promise.all([check(), check()])), await check()];

  expect(found).toEqual(Array(3).fill({ sub: "ada", iss: "issuer", aud: "app", exp: "1" }));
  const sent = { method: "POST", headers: { authorization: "Bearer t" }, body: "" };
  expect(fetch.mock.calls).toEqual(["info", "user", "info", "user"].map((url) => [url, sent]));
});

test("at most 32 tokens are checked at a time", async () => {
  const { check } = open();

  const all = await Promise.allSettled(Array.from({ length: 33 }, (_, at) => check(`t${at}`)));

  expect(all.findIndex(({ status }) => status === "rejected")).toBe(32);
});

test.each([
  [400, {}, "TOKEN_INVALID"],
  [401, {}, "TOKEN_INVALID"],
  [403, {}, "TOKEN_INVALID"],
  [429, {}, "PROVIDER_UNAVAILABLE"],
  [200, {}, "PROVIDER_UNAVAILABLE"],
  [200, { exp: 0 }, "PROVIDER_UNAVAILABLE"],
])("the answer %i with %j gives %s", async (status, info, code) => {
  await expect(open(status, info).check()).rejects.toMatchObject({ code });
});
