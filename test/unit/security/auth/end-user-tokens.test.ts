import { expect, test } from "vitest";
import { Secret } from "#base/secret";
import { endUserAuthenticator } from "#security/auth/end-user-tokens";
import { stub } from "../../stub.ts";

const GRANT = { kind: "end-user", limits: { scopes: ["acme"] }, expiresAtMs: 7 };
const rate = { count: 6, periodMs: 60_000 };

function identify(verify: () => unknown, authorization = "Bearer stet_signed.a") {
  const findByFingerprint = (given: string) =>
    given === "gone" ? undefined : { name: "shop", rate };
  return endUserAuthenticator(stub({ verify }), stub({ findByFingerprint })).identify(
    stub({ headers: { authorization } }),
  );
}

test.each([
  [{}, { name: "@acme/" }],
  [
    { limits: {}, user: "ada", rate: "6/m" },
    { name: "@/ada", limits: {}, user: "ada", rate },
  ],
  [{ signer: "f1" }, { name: "@acme/", signer: { name: "shop", proof: "token", rate } }],
])("a grant with %j gives an end user, also if its key comes late", async (change, own) => {
  const grant = { ...GRANT, ...change };

  const expected = {
    proof: "signed",
    roles: ["end-user"],
    limits: GRANT.limits,
    expiresAtMs: 7,
    secret: expect.any(Secret),
    ...own,
  };
  expect([identify(() => grant), await identify(async () => grant)]).toEqual([expected, expected]);
});

test("other tokens identify no end user", () => {
  expect(identify(() => ({ ...GRANT, kind: "read" }))).toBeUndefined();
  expect(identify(() => GRANT, "Bearer stet_stored")).toBeUndefined();
  expect(identify(() => GRANT, "")).toBeUndefined();
});

test("a token is revoked together with its backend's", async () => {
  await expect(identify(() => ({ ...GRANT, signer: "gone" }))).rejects.toMatchObject({
    code: "SIGNED_TOKEN_INVALID",
  });
});
