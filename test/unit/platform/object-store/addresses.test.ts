// Which addresses a node would use; nothing is sent.
import { expect, test } from "vitest";
import type { CredentialDependencies } from "#platform/aws/index";
import { googleMetadataUrl } from "#platform/google/access-tokens";
import { azureIdentityUrl, findAzureAccess } from "#platform/object-store/azure-access";
import { findGoogleAccess } from "#platform/object-store/google-access";
import { FakeClock, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

function hostOf(
  environment: CredentialDependencies["environment"],
  mayAskInstance = false,
): CredentialDependencies {
  const readFile = () => undefined;
  return { environment, mayAskInstance, clock: new FakeClock(), logger: SILENT_LOGGER, readFile };
}

test.each([
  [{}, true, "169.254.169.254"],
  [{}, false, undefined],
  [{ METADATA_SERVER_DETECTION: "none" }, true, undefined],
])("with %j and the permission %s, the metadata service is %s", (variables, may, expected) => {
  const host = hostOf(variables, may);

  expect([googleMetadataUrl(host)?.host, azureIdentityUrl(host)?.host]).toEqual([
    expected,
    expected,
  ]);
});

const CHINA = "AccountName=abc;AccountKey=a2V5;EndpointSuffix=core.chinacloudapi.cn";

test.each([
  [{ AZURE_STORAGE_ACCOUNT_NAME: "abc" }, "https://abc.blob.core.windows.net/"],
  [{ AZURE_STORAGE_CONNECTION_STRING: CHINA }, "https://abc.blob.core.chinacloudapi.cn/"],
  [
    { AZURE_STORAGE_CONNECTION_STRING: CHINA, AZURE_STORAGE_ACCOUNT: "other" },
    "https://other.blob.core.windows.net/",
  ],
  [{ AZURE_STORAGE_USE_EMULATOR: "true" }, "http://127.0.0.1:10000/devstoreaccount1"],
  [
    { AZURE_STORAGE_CONNECTION_STRING: "UseDevelopmentStorage=true" },
    "http://127.0.0.1:10000/devstoreaccount1",
  ],
])("with %j, Azure is at %s", (variables, expected) => {
  const host = hostOf({ AZURE_STORAGE_TOKEN: "t", ...variables });

  expect(findAzureAccess(host).endpoint.href).toBe(expected);
});

test("a destination that names its account is never looked for in another one", () => {
  const other = "https://other.blob.core.windows.net/";
  // As the portal prints it for a SAS token: only the endpoint names the account.
  const AZURE_STORAGE_CONNECTION_STRING = `BlobEndpoint=${other};SharedAccessSignature=sv=1&sig=2`;
  const find = (variables: CredentialDependencies["environment"], account: string) =>
    findAzureAccess(hostOf({ AZURE_STORAGE_TOKEN: "t", ...variables }), account).endpoint.href;

  expect(find({ AZURE_STORAGE_CONNECTION_STRING }, "other")).toBe(other);
  expect(find({ AZURE_STORAGE_CONNECTION_STRING }, "abc")).toBe(other.replace("other", "abc"));
  expect(find({ AZURE_STORAGE_ENDPOINT: other }, "other")).toBe(other);
  expect(() => find({ AZURE_STORAGE_ENDPOINT: other }, "abc")).toThrow("the account other");
});

const OPEN_KEY = '{"gcs_base_url":"http://127.0.0.1:4443","disable_oauth":true}';

test.each([
  [{ GCE_METADATA_HOST: "127.0.0.1:1" }, "https://storage.googleapis.com/", true],
  [{ STORAGE_EMULATOR_HOST: "127.0.0.1:4443" }, "http://127.0.0.1:4443/", false],
  [{ GOOGLE_SERVICE_ACCOUNT_KEY: OPEN_KEY }, "http://127.0.0.1:4443/", false],
])("with %j, Google is at %s; tokens: %s", (variables, expected, hasTokens) => {
  const { endpoint, tokens } = findGoogleAccess(hostOf(variables));

  expect([endpoint.href, tokens !== undefined]).toEqual([expected, hasTokens]);
});
