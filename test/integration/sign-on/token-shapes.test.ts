// Tokens in the shapes that providers give them. A mock signs them.
import { afterAll, beforeAll, expect, test } from "vitest";
import { type MockProvider, startMockProvider } from "#fixtures/mock-provider";
import { startAdminWith } from "./support.ts";

let provider: MockProvider;

beforeAll(async () => {
  provider = await startMockProvider();
});
afterAll(() => provider.close());

const by = (claim: string, value = "ops", more = "") =>
  `audiences = ["stet"]\nrole-claim = "${claim}"\nroles = { "${value}" = "operator" }\n${more}`;
const GROUPS = by("groups");
const COGNITO = by("scope", "stet/ops", 'audience-claim = "client_id"');
const GOOGLE = by("email", "*@example.com", 'required-claims = { hd = "example.com" }');
const ZITADEL = "urn:zitadel:iam:org:project:roles";
const OF_PROJECT = "urn:zitadel:iam:org:project:4711:roles";
const GRANTED = { ops: { "2001": "example.com" } };
const ADA = { sub: "u1", aud: "stet" };
const OPS = { ...ADA, groups: ["ops"] };
const PROGRAM = { sub: "stet", client_id: "stet", token_use: "access", scope: "stet/ops" };

/** Name and roles that the admin API gives the token, or its refusal. */
async function ask(settings: string | readonly string[], claims: object, header?: object) {
  const { admin, tokens } = await startAdminWith(provider.issuer, ...[settings].flat());
  try {
    const headers = { authorization: `Bearer ${await provider.sign(claims, header)}` };
    const answer = await fetch(`http://127.0.0.1:${admin.port}/services`, { headers });
    const { message } = (await answer.json()) as { message?: string };
    if (!answer.ok) return `${answer.headers.get("stet-error")}: ${message}`;
    const connection = { port: "admin", localPort: admin.port, remoteAddress: "10.0.0.1" } as const;
    const identity = await tokens?.identify({ headers, connection });
    return `${identity?.name} is ${identity?.roles.join()}`;
  } finally {
    await admin.close();
  }
}

test.each<[string, string, object, string?]>([
  ["Cognito, for a program", COGNITO, PROGRAM, "stet"],
  ["Cognito, for a person", by("cognito:groups"), { ...ADA, "cognito:groups": ["ops"] }],
  ["Entra ID, with two scopes", by("scp", "Stet.Ops"), { ...ADA, scp: "Stet.Read Stet.Ops" }],
  ["Entra ID, with roles", by("roles"), { ...ADA, roles: ["ops"], hasgroups: true }],
  [
    "IdentityServer, without sub",
    by("scope", "stet.ops"),
    { aud: "stet", client_id: "job", scope: "stet.ops" },
    "job",
  ],
  [
    "IdentityServer, with a list of scopes",
    by("scope"),
    { aud: ["other", "stet"], client_id: "job", scope: ["openid", "ops"] },
    "job",
  ],
  ["Okta", by("scp"), { ...ADA, cid: "job", scp: ["openid", "ops"] }],
  ["Auth0, with permissions", by("permissions", "run:ops"), { ...ADA, permissions: ["run:ops"] }],
  [
    "Auth0, with a namespace",
    by("https://example.com/app.roles"),
    { ...ADA, "https://example.com/app": { roles: ["ops"] } },
  ],
  [
    "Keycloak, with dots in a client",
    by("resource_access.stet.example.com.roles"),
    { ...ADA, resource_access: { stet: {}, "stet.example.com": { roles: ["ops"] } } },
  ],
  [
    "Zitadel, for its own client",
    by(ZITADEL),
    { ...ADA, aud: ["stet", "4711"], azp: "stet", [ZITADEL]: GRANTED },
  ],
  ["Zitadel, for this cluster alone", by(ZITADEL), { ...ADA, [ZITADEL]: [GRANTED] }],
  [
    "Zitadel, for a listed client",
    by(ZITADEL, "ops", 'required-claims = { client_id = ["job"] }'),
    { ...ADA, aud: ["stet", "job"], client_id: "job", [ZITADEL]: GRANTED },
  ],
  [
    "Zitadel, with a project",
    by(OF_PROJECT),
    { ...ADA, aud: ["stet", "job"], client_id: "job", [OF_PROJECT]: GRANTED },
  ],
  ["Google", GOOGLE, { ...ADA, email: "ada@example.com", hd: "example.com" }, "ada@example.com"],
  [
    "Dex, with a blank in a group",
    by("groups", "acme:Site Ops"),
    { ...ADA, groups: ["acme:Site Ops"] },
  ],
  ["a provider with numbers", by("groups", "17"), { ...ADA, sub: 5, groups: [16, 17] }, "5"],
  ["a provider with flags", by("is_ops", "true"), { ...ADA, is_ops: true }],
  ["a provider with a set of flags", GROUPS, { ...ADA, groups: { ops: true, staff: false } }],
  [
    "a provider with records",
    by("groups.name"),
    { ...ADA, groups: [{ name: "a" }, { name: "ops" }] },
  ],
])("a token of %s gives the role", async (_, settings, claims, name = "u1") => {
  expect(await ask(settings, claims)).toBe(`${name} is operator`);
});

test("the issuer may lack its scheme, as in some tokens of Google", async () => {
  expect(await ask(GROUPS, { ...OPS, iss: new URL(provider.issuer).host })).toBe("u1 is operator");
  expect(await ask(GROUPS, { ...OPS, iss: `${provider.issuer}/other` })).toMatch(/^ISSUER_UNKNOWN/);
});

test.each(["at+jwt", "application/at+jwt", "JOSE", null])(
  "a token may have the type %s",
  async (typ) => {
    expect(await ask(GROUPS, OPS, { typ })).toBe("u1 is operator");
  },
);

test.each(["logout+jwt", "secevent+jwt", "token-introspection+jwt"])(
  "the type %s is refused",
  async (typ) => {
    expect(await ask(GROUPS, OPS, { typ })).toContain(`its header has typ: "${typ}"`);
  },
);

test("people and programs of one audience may have their roles in different claims", async () => {
  const both = [GROUPS, by("roles")];
  expect(await ask(both, OPS)).toBe("u1 is operator");
  expect(await ask(both, { ...ADA, roles: ["ops"] })).toBe("u1 is operator");
  const apart = [GROUPS, by("roles").replace("stet", "jobs")];
  expect(await ask(apart, { ...ADA, roles: ["ops"] })).toMatch(/^ROLE_MISSING/);
});

test.each<[string, string, object, string]>([
  [
    "no aud, unless the settings say so",
    by("scope", "stet/ops"),
    PROGRAM,
    "nothing about aud. If another claim names the application, such as client_id, set audience-claim",
  ],
  ["another client", COGNITO, { ...PROGRAM, client_id: "shop" }, 'client_id: "shop"'],
  ["no client", COGNITO, { ...PROGRAM, client_id: undefined }, "nothing about client_id"],
  ["our client and another audience", COGNITO, { ...PROGRAM, aud: "shop" }, 'aud: "shop"'],
  ["our client and an empty audience", COGNITO, { ...PROGRAM, aud: [] }, "aud: []"],
  ["our client in azp", GROUPS, { ...OPS, aud: "account", azp: "stet" }, 'aud: "account"'],
  ["our name among words", GROUPS, { ...OPS, aud: "stet shop" }, 'aud: "stet shop"'],
  ["another audience and a past end", GROUPS, { ...OPS, aud: "shop", exp: 1 }, 'aud: "shop"'],
])("a token with %s is for others", async (_, settings, claims, said) => {
  expect(await ask(settings, claims)).toContain(
    `TOKEN_FOR_OTHERS: This token is not for stet. Example says ${said}`,
  );
});

test.each<[string, string, object, RegExp]>([
  [
    "too many groups",
    GROUPS,
    {
      ...ADA,
      _claim_names: { groups: "src1" },
      _claim_sources: { src1: { endpoint: "https://graph.example.com/u1" } },
    },
    /^ROLE_MISSING.*left groups out of the token.*set role-claim = "roles"/,
  ],
  ["only a hint of groups", GROUPS, { ...ADA, hasgroups: true }, /left groups out of the token/],
  ["a withheld role", GROUPS, { ...ADA, groups: { ops: false } }, /says groups: {"ops":false}/],
  [
    "a flag of another group",
    GROUPS,
    { ...ADA, groups: [{ name: "a", ops: true }] },
    /says groups: \[{"name":"a"/,
  ],
  [
    "a number that has lost digits",
    by("groups", `${2 ** 53}`),
    { ...ADA, groups: [2 ** 53] },
    /^ROLE_MISSING/,
  ],
  [
    "the role as a word of a group",
    GROUPS,
    { ...ADA, groups: "not ops" },
    /says groups: "not ops"/,
  ],
  [
    "roles in another project",
    by(ZITADEL),
    { ...ADA, aud: ["shop", "stet"], client_id: "shop", [ZITADEL]: GRANTED },
    /^ROLE_MISSING.*"ops", but these may be roles in another project/,
  ],
  [
    "a private account",
    GOOGLE,
    { ...ADA, email: "ada@example.com" },
    /nothing about hd, but required-claims asks for "example.com"/,
  ],
  [
    "no name",
    GROUPS,
    { ...OPS, sub: undefined },
    /^TOKEN_INVALID.*names nobody in email, sub, client_id/,
  ],
  ["a long issuer", GROUPS, { ...OPS, iss: "x".repeat(5_000) }, /^ISSUER_UNKNOWN.* x{200}… /],
  ["an issuer that is no text", GROUPS, { ...OPS, iss: { toString: 1 } }, /^ISSUER_UNKNOWN/],
  [
    "an odd email_verified",
    GROUPS,
    { ...ADA, email_verified: { toString: 1 } },
    /^ROLE_MISSING.*nothing about groups/,
  ],
  ["no end", GROUPS, { ...OPS, exp: undefined }, /^TOKEN_INVALID.*says nothing about exp/],
  [
    "a later start",
    GROUPS,
    { ...OPS, nbf: 4_000_000_000 },
    /says nbf: "4000000000".*check the clocks/,
  ],
  ["events", GROUPS, { ...OPS, events: {} }, /^TOKEN_INVALID.*has the claim events/],
])("the refusal of a token with %s names the claim", async (_, settings, claims, refusal) => {
  expect(await ask(settings, claims)).toMatch(refusal);
});
