// `stet login` at mocks that depart from the standards as the named providers do.
import { expect, test } from "vitest";
import { type Dialect, type MockAnswer, startMockProvider } from "#fixtures/mock-provider";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";
import { startAdminWith } from "./support.ts";

const CLIENT_ID = "4711-ab_c.apps.example.com";
const SECRET = "made-up_secret.1~";
const SETTINGS = `client-id = "${CLIENT_ID}"\nclient-secret = "${SECRET}"\nroles = { ops = "admin" }`;
const ADA = { sub: "u1", email: "ada@example.com", groups: ["ops"] };
const CODE = { device_code: "d", user_code: "AB-CD", expires_in: 600 };
const PAGE = "https://login.example.com/device";
const GIVES_CODE = (): MockAnswer => [200, { ...CODE, verification_uri: PAGE }];
const WRONG_CLIENT: MockAnswer = [
  401,
  { error: "invalid_client", error_description: "Wrong type" },
];
const IN_BROWSER = "in a browser on this machine";

async function login(dialect: Partial<Dialect>, settings = "") {
  const provider = await startMockProvider({ clientId: CLIENT_ID, claims: ADA, ...dialect });
  const { admin } = await startAdminWith(provider.issuer, `${SETTINGS}\n${settings}`);
  const variables = { RESTATE_ADMIN_URL: `http://127.0.0.1:${admin.port}` };
  const onNote = async (text: string) => {
    const address = text.split("\n").find((line) => line.startsWith(provider.issuer));
    if (address !== undefined) await (await fetch(address)).text();
  };
  try {
    const { noted, printed } = await runCommand("login --print", { variables, onNote });
    return { noted, isSignedIn: printed.startsWith("stet_session_") };
  } finally {
    await admin.close();
    await provider.close();
  }
}

test("Google takes id and secret of the client only as they are", async () => {
  const outcome = await login({
    refuseTokens: ({ basic }) => (basic === `${CLIENT_ID}:${SECRET}` ? undefined : WRONG_CLIENT),
  });

  expect(outcome).toEqual({ noted: expect.stringContaining(IN_BROWSER), isSignedIn: true });
});

test("Google names the page for a code verification_url", async () => {
  const outcome = await login({ device: () => [200, { ...CODE, verification_url: PAGE }] });

  const noted = `Sign in with Example: on any device, open ${PAGE} and enter the code AB-CD`;
  expect(outcome).toEqual({ noted, isSignedIn: true });
});

test.each<[string, MockAnswer, string]>([
  ["Google", WRONG_CLIENT, "invalid_client: Wrong type"],
  ["Auth0", [403, { error: "unauthorized_client" }], "unauthorized_client"],
  ["a proxy", [404, {}], "it answers with the status 404"],
])("a browser helps when %s gives no code", async (_, refusal, reason) => {
  const { noted, isSignedIn } = await login({ device: () => refusal });

  expect(noted.split(IN_BROWSER)).toEqual([expect.stringContaining(reason), expect.any(String)]);
  expect(isSignedIn).toBe(true);
});

test("a browser helps when Entra ID gives a code, and then refuses the client", async () => {
  const outcome = await login({
    device: GIVES_CODE,
    refuseTokens: ({ form }) => (form.has("device_code") ? WRONG_CLIENT : undefined),
  });

  expect(outcome).toEqual({ noted: expect.stringContaining(IN_BROWSER), isSignedIn: true });
});

test("someone who declines on the other device is not asked again", async () => {
  const refuseTokens = (): MockAnswer => [400, { error: "access_denied" }];
  const { noted, isSignedIn } = await login({ device: GIVES_CODE, refuseTokens });

  expect(noted).toContain("has not let you sign in: access_denied");
  expect([noted.includes(IN_BROWSER), isSignedIn]).toEqual([false, false]);
});

test("Dex reads the secret for a code only from the body", async () => {
  const device: Dialect["device"] = ({ form }) => {
    const isRight = form.get("client_secret") === SECRET && form.get("scope") === "openid groups";
    return isRight ? GIVES_CODE() : WRONG_CLIENT;
  };
  const outcome = await login({ device }, 'client-auth-method = "post"\nscopes = ["groups"]');

  expect(outcome).toEqual({ noted: expect.stringMatching(/the code AB-CD$/), isSignedIn: true });
});

test("the node asks for claims that the ID token lacks", async () => {
  const required = 'required-claims = { org = "acme" }';
  expect((await login({ userInfo: { sub: "u1", org: "acme" } }, required)).isSignedIn).toBe(true);
  expect((await login({ userInfo: { sub: "u1", org: "x" } }, required)).noted).toContain(
    'org: "x"',
  );
  expect((await login({}, required)).noted).toMatch(/nothing about org, and .* the status 403/);
});

test("the node also asks for groups that the ID token says it has left out", async () => {
  const claims = { sub: "u1", _claim_names: { groups: "src1" } };

  expect((await login({ claims, userInfo: ADA })).isSignedIn).toBe(true);
  expect((await login({ claims })).noted).toContain("has left groups out of the token");
});

test("a refusal has only the start of a provider's long description", async () => {
  const refusal = { error: "access_denied", error_description: "x".repeat(100_000) };
  const { noted } = await login({ device: GIVES_CODE, refuseTokens: () => [400, refusal] });

  expect(noted).toMatch(/access_denied: x{1,1000}…/);
});

test("an ID token for another client signs nobody in, whatever audience-claim says", async () => {
  for (const aud of ["shop", undefined]) {
    const claims = { ...ADA, aud, client_id: CLIENT_ID };
    const outcome = await login({ claims }, 'audiences = ["shop"]\naudience-claim = "client_id"');
    expect(outcome).toEqual({ noted: expect.stringContaining('"aud"'), isSignedIn: false });
  }
});
