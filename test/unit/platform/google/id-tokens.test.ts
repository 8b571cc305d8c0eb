// Each kind of credentials against a mock of Google, whose Cloud Run check reads the tokens.
import { decodeJwt } from "jose";
import { afterAll, afterEach, expect, test } from "vitest";
import { GoogleMock, INVOKER_ACCOUNT, KEY_ACCOUNT, MACHINE_ACCOUNT } from "#fixtures/google-mock";
import { mintIdToken } from "#platform/google/id-tokens";
import { SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const AUDIENCE = "https://shop.test/?a=b&c";
const google = await GoogleMock.start();
afterAll(() => google.close());
afterEach(() => {
  google.answer = undefined;
});

const key = google.keyFile();
const token_uri = `${google.url}/token`;
const secrets = { client_id: "id", client_secret: "secret", refresh_token: "refresh" };
const user = { type: "authorized_user", token_uri, ...secrets };
const federation = {
  ...{ type: "external_account", token_url: token_uri, credential_source: { file: "/subject" } },
  ...{ audience: "pool", subject_token_type: "jwt" },
};
const accounts = `${google.url}/v1/projects/-/serviceAccounts`;
const asInvoker = {
  service_account_impersonation_url: `${accounts}/${INVOKER_ACCOUNT}:generateAccessToken`,
};
const impersonated = {
  type: "impersonated_service_account",
  source_credentials: user,
  ...asInvoker,
};

function mint(file: object | undefined, serviceAccount?: string, variables: object = {}) {
  const json = JSON.stringify(file);
  const files: Record<string, string> = {
    "/subject": "subject",
    "/key.json": json,
    "/gcloud/application_default_credentials.json": json,
  };
  const named = file && { GOOGLE_APPLICATION_CREDENTIALS: "/key.json" };
  return mintIdToken(
    { audience: AUDIENCE, serviceAccount },
    {
      environment: { ...google.variables, ...named, ...variables },
      clock: { nowMs: () => Date.now(), monotonicMs: () => 0 },
      logger: SILENT_LOGGER,
      readFile: (path) => files[path],
    },
  );
}

const WELL_KNOWN = { GOOGLE_APPLICATION_CREDENTIALS: "", CLOUDSDK_CONFIG: "/gcloud" };
const OF_STORE = { GOOGLE_SERVICE_ACCOUNT_KEY: JSON.stringify(key) };

test.each<[string, string, Parameters<typeof mint>]>([
  ["the metadata server", MACHINE_ACCOUNT, [undefined]],
  ["the metadata server, not the store's key", MACHINE_ACCOUNT, [undefined, undefined, OF_STORE]],
  ["a key", KEY_ACCOUNT, [key]],
  ["a key in the file of gcloud", KEY_ACCOUNT, [key, undefined, WELL_KNOWN]],
  ["a file that impersonates", INVOKER_ACCOUNT, [impersonated]],
  ["a federation that impersonates", INVOKER_ACCOUNT, [{ ...federation, ...asInvoker }]],
  ["the metadata server, with the flag", INVOKER_ACCOUNT, [undefined, INVOKER_ACCOUNT]],
  ["a key, with the flag", INVOKER_ACCOUNT, [key, INVOKER_ACCOUNT]],
  ["a user, with the flag", INVOKER_ACCOUNT, [user, INVOKER_ACCOUNT]],
  ["a federation, with the flag", INVOKER_ACCOUNT, [federation, INVOKER_ACCOUNT]],
])("a token from %s names %s", async (_, account, given) => {
  const { value, email, expiresAtMs } = await mint(...given);

  const headers = { "x-serverless-authorization": `Bearer ${value}` };
  expect([await google.callerOf(headers, AUDIENCE), email]).toEqual([account, account]);
  expect(expiresAtMs).toBe(Number(decodeJwt(value).exp) * 1_000);
});

test.each<[string, RegExp, Parameters<typeof mint>]>([
  ["a user", /--gcp-impersonate-service-account/, [user]],
  ["a federation", /--gcp-impersonate-service-account/, [federation]],
  ["another account", /403 Permission.*serviceAccountOpenIdTokenCreator/, [key, KEY_ACCOUNT]],
  ["an unknown key", /invalid_grant.*still enabled/, [{ ...key, client_email: "a@b" }]],
  ["nothing", /Set GOOGLE_APPLICATION_CRED/, [undefined, undefined, { GCE_METADATA_HOST: "" }]],
  ["IAM without TLS", /not encrypted/, [undefined, INVOKER_ACCOUNT, { GOOGLE_ALLOW_HTTP: "" }]],
])("%s gives no token, and the error says what helps", async (_, message, given) => {
  await expect(mint(...given)).rejects.toMatchObject({
    message: expect.stringMatching(message),
    isTemporary: false,
  });
});

test("an outage is temporary, and gets no advice about roles or keys", async () => {
  google.answer = [503, {}];

  const message = "Google's token service answered with 503";
  await expect(mint(key)).rejects.toMatchObject({ message, isTemporary: true });
});

test.each(["<html>", "e30.e30.secret"])(
  "the answer %s is no token, and not quoted",
  async (body) => {
    google.answer = [200, body];

    await expect(mint(undefined)).rejects.toThrow(/answered without a valid ID token$/);
  },
);
