// What the emulators of `make stores` cannot show of Google and Azure: credentials, refusals,
// retries and proxies. One mock on loopback is every service, and each address is given.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { jwtVerify } from "jose";
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { askedFor, startHttpProxy } from "#fixtures/http-proxy";
import { bytes, openTestStore, read } from "#fixtures/store-contract";

type Variables = Readonly<Record<string, string>>;
type Answer = readonly [status: number, body?: string, headers?: Variables];

/** Requests for tokens, which have paths below `/auth`, and those to the store. */
let asked: { path: string; fields: Variables; headers: IncomingHttpHeaders }[];
let sent: { url: string; headers: IncomingHttpHeaders }[];
/** What the next requests get, in place of a token or an object. */
let answers: { auth: Answer[]; store: Answer[] };

const server = createServer(async (request, response) => {
  const { url = "", headers } = request;
  const { pathname: path, search } = new URL(url, "http://127.0.0.1");
  const fields = Object.fromEntries(new URLSearchParams(search || (await text(request))));
  const isAuth = /^\/(auth|computeMetadata)/.test(path);
  if (isAuth) asked.push({ path, fields, headers });
  else sent.push({ url, headers });
  const token = JSON.stringify({ access_token: `token-${asked.length}`, expires_in: "3600" });
  const [status, body, more] = isAuth
    ? (answers.auth.shift() ?? [200, token])
    : (answers.store.shift() ?? [200, "kept", { etag: '"1"', "x-goog-generation": "1" }]);
  response.writeHead(status, more).end(body);
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = server.address() as AddressInfo;
const mock = `http://127.0.0.1:${port}`;
const folder = mkdtempSync(join(tmpdir(), "stet-clouds-"));

beforeEach(() => {
  [asked, sent, answers] = [[], [], { auth: [], store: [] }];
});

afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

function letPass(durationMs: number): void {
  // The fake of the monotonic clock begins at zero.
  const passedMs = Math.ceil(performance.now());
  vi.useFakeTimers({ toFake: ["Date", "performance"], now: Date.now() - passedMs });
  onTestFinished(() => void vi.useRealTimers());
  vi.advanceTimersByTime(passedMs + durationMs);
}

function file(name: string, contents: string | object): string {
  const path = join(folder, name);
  writeFileSync(path, typeof contents === "string" ? contents : JSON.stringify(contents));
  return path;
}

function open(destination: string, variables: Variables) {
  const store = openTestStore({ destination }, variables);
  onTestFinished(() => store.close());
  return store;
}

const google = (variables: Variables) =>
  open("gs://b/p", { GOOGLE_BASE_URL: mock, GOOGLE_ALLOW_HTTP: "true", ...variables });
const azure = (variables: Variables) =>
  open("az://c/p", { AZURE_STORAGE_ENDPOINT: mock, AZURE_ALLOW_HTTP: "true", ...variables });
const withKeyFile = (fields: object) =>
  google({ GOOGLE_APPLICATION_CREDENTIALS: file("key.json", fields) });
const shown = () => sent.map(({ headers }) => headers.authorization);
const refused = (words: string) => ({
  code: "OBJECT_STORE_REFUSED",
  message: expect.stringContaining(words),
});
const changed = { code: "OBJECT_CHANGED" };
const MACHINE = { GCE_METADATA_HOST: `127.0.0.1:${port}`, AZURE_MSI_ENDPOINT: `${mock}/auth` };

describe("Google", () => {
  const user = {
    type: "authorized_user",
    client_id: "i",
    client_secret: "s",
    refresh_token: "r",
    token_uri: `${mock}/auth`,
  };
  const federation = {
    type: "external_account",
    audience: "pool",
    subject_token_type: "jwt",
    token_url: `${mock}/auth`,
  };

  test("gets a JWT that the key of the service account has signed", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
    const private_key = privateKey.export({ type: "pkcs8", format: "pem" });
    const key = { private_key, client_email: "a@b", token_uri: `${mock}/auth` };

    await read(google({ GOOGLE_SERVICE_ACCOUNT_KEY: JSON.stringify(key) }), "a b");

    const audience = "https://oauth2.googleapis.com/token";
    const { payload } = await jwtVerify(asked[0]?.fields["assertion"] ?? "", publicKey, {
      audience,
    });
    expect(payload).toMatchObject({ iss: "a@b", scope: expect.stringMatching(/cloud-platform$/) });
    expect(sent).toMatchObject([
      {
        url: "/storage/v1/b/b/o/p%2Fa%20b?alt=media",
        headers: { authorization: "Bearer token-1" },
      },
    ]);
  });

  test("gets the sign-in of gcloud before the metadata server is asked", async () => {
    file("application_default_credentials.json", user);

    await read(google({ ...MACHINE, CLOUDSDK_CONFIG: folder }), "k");

    expect(asked).toMatchObject([{ fields: { grant_type: "refresh_token", refresh_token: "r" } }]);
  });

  test("gives the token of the machine or pod", async () => {
    await read(google(MACHINE), "k");

    const path = "/computeMetadata/v1/instance/service-accounts/default/token";
    expect(asked).toMatchObject([{ path, headers: { "metadata-flavor": "Google" } }]);
  });

  test("exchanges the token of another platform, and impersonates a service account", async () => {
    const last = { accessToken: "other", expireTime: "2100-01-01T00:00:00Z" };
    answers.auth.push([200, '{"access_token":"pool"}'], [200, JSON.stringify(last)]);
    const credential_source = { file: file("token", "subject\n") };
    const service_account_impersonation_url = `${mock}/auth/as`;

    await read(
      withKeyFile({ ...federation, credential_source, service_account_impersonation_url }),
      "k",
    );

    expect(asked).toMatchObject([
      { fields: { subject_token: "subject", audience: "pool", subject_token_type: "jwt" } },
      { path: "/auth/as", headers: { authorization: "Bearer pool" } },
    ]);
    expect(shown()).toEqual(["Bearer other"]);
  });

  test("exchanges a token that a URL gives as JSON", async () => {
    answers.auth.push([200, '{"value":"subject"}']);
    const format = { type: "json", subject_token_field_name: "value" };
    const credential_source = { url: `${mock}/auth/own`, headers: { a: "b" }, format };

    await read(withKeyFile({ ...federation, credential_source }), "k");

    expect(asked).toMatchObject([
      { headers: { a: "b" } },
      { fields: { subject_token: "subject" } },
    ]);
  });

  test("lets a user impersonate a service account", async () => {
    const type = "impersonated_service_account";
    const service_account_impersonation_url = `${mock}/auth/as`;

    await read(
      withKeyFile({ type, source_credentials: user, service_account_impersonation_url }),
      "k",
    );

    expect([asked[1]?.headers.authorization, ...shown()]).toEqual([
      "Bearer token-1",
      "Bearer token-2",
    ]);
  });

  test.each([
    [{ installed: {} }, "expected JSON with the type"],
    [{ ...user, universe_domain: "cloud.test" }, "its universe_domain is not"],
    [{ ...user, client_id: 1 }, "it has no client_id"],
    [{ client_email: "a", private_key: "hush" }, "its private_key is no key in PEM"],
    [{ ...federation, credential_source: { executable: {} } }, "has to be a file or a URL"],
  ])("is not opened with the key file %#", (fields, words) => {
    expect(() => withKeyFile(fields)).toThrow(expect.objectContaining(refused(words)));
  });

  test("says what is wrong with a key that is damaged, or in the wrong variable", () => {
    const withFile = (path: string) => () => google({ GOOGLE_APPLICATION_CREDENTIALS: path });
    file("application_default_credentials.json", "");

    expect(withFile(file("key.json", '{"type":"service_account",}'))).toThrow("not valid JSON");
    expect(withFile(JSON.stringify(user))).toThrow("belongs in GOOGLE_SERVICE_ACCOUNT_KEY");
    expect(() => google({ ...MACHINE, CLOUDSDK_CONFIG: folder })).toThrow("not valid JSON");
  });

  test("has its refusals told from conflicts and from missing objects", async () => {
    const store = google(MACHINE);
    const error = (message: string) => JSON.stringify({ error: { message } });
    const write = () => store.put("k", bytes("1"), { replaces: { version: "1" } });
    answers.store.push(
      [412, error("At least one of the pre-conditions you specified did not hold.")],
      [412, error("Request violates constraint 'constraints/gcp.restrictNonCmekServices'")],
      [404, "No such object: b/p/k"],
      [404, "The specified bucket does not exist."],
      [403, "Denied"],
    );

    await expect(write()).rejects.toMatchObject(changed);
    await expect(write()).rejects.toMatchObject(refused("restrictNonCmekServices"));
    expect(await read(store, "k")).toBeUndefined();
    await expect(read(store, "k")).rejects.toMatchObject(refused("no such bucket"));
    await expect(read(store, "k")).rejects.toMatchObject(refused("roles/storage.objectViewer"));
  });
});

describe("Azure", () => {
  const application = {
    AZURE_CLIENT_ID: "i",
    AZURE_TENANT_ID: "t",
    AZURE_AUTHORITY_HOST: `${mock}/auth/`,
  };
  const ofApplication = (proof: Variables) => ({
    path: "/auth/t/oauth2/v2.0/token",
    fields: { client_id: "i", scope: "https://storage.azure.com/.default", ...proof },
  });

  test.each([
    [
      "a workload identity",
      { ...application, AZURE_FEDERATED_TOKEN_FILE: file("federated", "subject\n") },
      ofApplication({ client_assertion: "subject" }),
    ],
    [
      "a secret",
      { ...application, AZURE_CLIENT_SECRET: "s+&" },
      ofApplication({ client_secret: "s+&" }),
    ],
    [
      "the identity of a machine",
      { ...MACHINE, AZURE_CLIENT_ID: "i" },
      { fields: { "api-version": "2018-02-01", client_id: "i" }, headers: { metadata: "true" } },
    ],
    [
      "the identity of an app",
      { IDENTITY_ENDPOINT: `${mock}/auth`, IDENTITY_HEADER: "h", AZURE_MSI_RESOURCE_ID: "/r" },
      {
        fields: { "api-version": "2019-08-01", mi_res_id: "/r" },
        headers: { "x-identity-header": "h" },
      },
    ],
  ])("gives a token for %s", async (_, variables, request) => {
    await read(azure(variables), "a b");

    expect(asked).toMatchObject([request]);
    expect(sent).toMatchObject([
      { url: "/c/p/a%20b", headers: { authorization: "Bearer token-1" } },
    ]);
  });

  test.each([
    [{ AZURE_STORAGE_ACCOUNT_KEY: "a2V5" }, "Set AZURE_STORAGE_ACCOUNT_NAME"],
    [{ AZURE_STORAGE_ACCOUNT_KEY: "a;b" }, "not in Base64"],
    [{ AZURE_STORAGE_SAS_TOKEN: "https://a/?sv=1&sig=2" }, "the query alone"],
    [{ AZURE_CLIENT_SECRET: "s" }, "needs AZURE_CLIENT_ID and AZURE_TENANT_ID"],
    [{ ...MACHINE, AZURE_USE_AZURE_CLI: "true" }, "cannot use AZURE_USE_AZURE_CLI"],
  ])("is not opened with the variables %#", (variables, words) => {
    expect(() => azure(variables)).toThrow(expect.objectContaining(refused(words)));
  });

  test.each([
    ["az://c@objects.test/p", "it is az://container/prefix"],
    ["az://abc.blob.core.windows.net/c", "it is az://container/prefix"],
    ["az://c/p?sv=1&sig=2", "AZURE_STORAGE_SAS_TOKEN"],
    ["az://c/p#1", 'without "?" and "#"'],
    ["az://c/50%ff", "%25"],
  ])("is not looked for at %s", (destination, words) => {
    const variables = { ...MACHINE, AZURE_STORAGE_ENDPOINT: mock, AZURE_ALLOW_HTTP: "true" };

    expect(() => open(destination, variables)).toThrow(words);
  });

  test("does not repeat a token that stands in place of its file", async () => {
    const reading = read(azure({ ...application, AZURE_FEDERATED_TOKEN_FILE: "eyJa.hush.c" }), "k");

    await expect(reading).rejects.toMatchObject(refused("Name its file, not the token itself"));
    await expect(reading).rejects.not.toThrow("hush");
  });

  test("says what to check when it refuses a signature", async () => {
    answers.store.push([403, "", { "x-ms-error-code": "AuthenticationFailed" }]);

    const reading = read(azure({ AZURE_STORAGE_SAS_TOKEN: "?sv=1&sig=2" }), "k");

    await expect(reading).rejects.toMatchObject(refused("has not expired"));
  });

  test("has its refusals told from conflicts, and its clock followed", async () => {
    const store = azure({ AZURE_STORAGE_ACCOUNT_NAME: "abc", AZURE_STORAGE_ACCOUNT_KEY: "a2V5" });
    const write = () => store.put("k", bytes("1"), { replaces: { version: undefined } });
    const date = new Date("2100-01-01T12:00:00Z").toUTCString();
    answers.store.push(
      [409, "", { "x-ms-error-code": "BlobImmutableDueToPolicy" }],
      [403, "", { "x-ms-error-code": "AuthenticationFailed", date }],
      [409, "", { "x-ms-error-code": "BlobAlreadyExists" }],
    );

    await expect(write()).rejects.toMatchObject(refused("BlobImmutableDueToPolicy"));
    await expect(write()).rejects.toMatchObject(changed);

    expect(sent[2]?.headers["x-ms-date"]).toContain("01 Jan 2100");
  });

  test("has the folders of a hierarchical namespace left out of a listing", async () => {
    const blob = (name: string, type: string) =>
      `<Blob><Name>p/${name}</Name><Properties><ResourceType>${type}</ResourceType>` +
      "<Content-Length>1</Content-Length></Properties></Blob>";
    const page = (inner: string): Answer => [
      200,
      `<EnumerationResults>${inner}</EnumerationResults>`,
    ];
    answers.store.push(
      page(`${blob("a", "directory")}${blob("a/b", "file")}<NextMarker>2</NextMarker>`),
      page("<NextMarker>3</NextMarker>"),
      page(`${blob("a-c", "file")}<NextMarker />`),
    );

    expect((await azure(MACHINE).list("")).map(({ key }) => key)).toEqual(["a-c", "a/b"]);
    expect(sent[2]?.url).toContain("marker=3");
  });
});

test("the page of another server is no empty listing of S3, and no write", async () => {
  const keys = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_REGION: "r" };
  const store = open("s3://b/p", { ...keys, AWS_ENDPOINT_URL: mock, AWS_ALLOW_HTTP: "true" });
  answers.store.push([200, "<html>"], [200, "<html>"]);

  await expect(store.list("")).rejects.toMatchObject(refused("Check the endpoint"));
  await expect(store.put("k", bytes("1"))).rejects.toMatchObject(refused("Check the endpoint"));
});

test.each([
  ["S3", "<ListBucketResult><Contents><Key>p/a</Key><Size>1</Size></Contents><Conte"],
  ["Azure", "<EnumerationResults><Blobs><Blob><Name>p/a</Name></Blob><Blo"],
])("a listing of %s that is cut off is not taken for all objects", async (name, page) => {
  const keys = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_REGION: "r" };
  const s3 = { ...keys, AWS_ENDPOINT_URL: mock, AWS_ALLOW_HTTP: "true" };
  const store = name === "S3" ? open("s3://b/p", s3) : azure(MACHINE);
  answers.store.push([200, page]);

  await expect(store.list("")).rejects.toMatchObject(refused("no whole list"));
});

describe.each([
  { name: "Google", openStore: google, endpoint: "GOOGLE_BASE_URL", allows: "GOOGLE_ALLOW_HTTP" },
  {
    name: "Azure",
    openStore: azure,
    endpoint: "AZURE_STORAGE_ENDPOINT",
    allows: "AZURE_ALLOW_HTTP",
  },
])("the store of $name", ({ name, openStore, endpoint, allows }) => {
  test("keeps its token until that expires", async () => {
    const store = openStore(MACHINE);
    await read(store, "k");
    await read(store, "k");
    letPass(3_600_000);

    await read(store, "k");

    expect(shown()).toEqual(["Bearer token-1", "Bearer token-1", "Bearer token-2"]);
  });

  test("gets a new token when it refuses one, for the same request", async () => {
    const store = openStore(MACHINE);
    await read(store, "k");
    letPass(60_000);
    answers.store.push([401]);

    expect(await read(store, "k")).toBe("kept");

    expect(shown()).toEqual(["Bearer token-1", "Bearer token-1", "Bearer token-2"]);
    answers.store.push([401], [401]);
    await expect(read(store, "k")).rejects.toMatchObject(refused("401"));
  });

  test("is asked again after errors that pass, up to the last attempt", async () => {
    const store = openStore(MACHINE);
    answers.store.push([500], [429], [503], [503], [503]);

    await expect(read(store, "k")).rejects.toMatchObject({ code: "OBJECT_STORE_UNAVAILABLE" });
    expect(await read(store, "k")).toBe("kept");

    expect(sent).toHaveLength(6);
  });

  test("says why it has no token", async () => {
    answers.auth.push([
      400,
      '{"error":"invalid_request","error_description":"Identity not found"}',
    ]);

    await expect(read(openStore(MACHINE), "k")).rejects.toMatchObject(
      refused("Identity not found"),
    );

    expect(sent).toEqual([]);
  });

  test("takes the page of another server for no listing and no write", async () => {
    const store = openStore(MACHINE);
    answers.store.push([200, "<html>"], [200, "<html>"]);

    await expect(store.list("")).rejects.toMatchObject(refused("Check the endpoint"));
    await expect(store.put("k", bytes("1"))).rejects.toMatchObject(refused("Check the endpoint"));
  });

  test("is reached through the proxy of the environment", async () => {
    const proxy = await startHttpProxy((target) => (target === "objects.test" ? port : undefined));
    onTestFinished(() => proxy.close());
    const store = openStore({
      ...MACHINE,
      [endpoint]: "http://objects.test",
      HTTP_PROXY: proxy.url,
    });

    expect(await read(store, "k")).toBe("kept");

    expect(proxy.asked).toEqual([askedFor(`GET http://objects.test${sent[0]?.url}`)]);
  });

  test("is not opened without credentials, nor without encryption", () => {
    expect(() => openStore({})).toThrow(`There are no credentials for ${name}`);
    expect(() => openStore({ ...MACHINE, [allows]: "" })).toThrow(`${allows}=true`);
  });
});
