/** Finds the endpoint of Google Cloud Storage, and the credentials for it. */
import {
  CredentialCache,
  type CredentialDependencies,
  type CredentialProvider,
  parseServiceUrl,
} from "#platform/aws/index";
import { type AccessToken, firstSetEnvVariable, requireTls } from "#platform/aws/tokens";
import { accessTokenSource } from "#platform/google/access-tokens";
import {
  ALLOW_HTTP,
  findDefaultKeyFile,
  type KeyFile,
  parseKeyFile,
  readNamedKeyFile,
} from "#platform/google/key-file";

export interface GoogleAccess {
  readonly endpoint: URL;
  /** Supplies the access tokens. Undefined for an emulator. */
  readonly tokens: CredentialProvider<AccessToken> | undefined;
}

/**
 * Resolves the endpoint and credentials without sending a request. The first source that is set up
 * is used, even if it fails later.
 * @throws CredentialsError
 */
export function findGoogleAccess(host: CredentialDependencies): GoogleAccess {
  const emulator = firstSetEnvVariable(host, "STORAGE_EMULATOR_HOST");
  if (emulator !== undefined) {
    const address = emulator.includes("://") ? emulator : `http://${emulator}`;
    const endpoint = new URL("/", parseServiceUrl(address, "STORAGE_EMULATOR_HOST"));
    return { endpoint, tokens: undefined };
  }
  const { gcs_base_url: ofFile, disable_oauth: isOpen } = findKeyFile(host)?.fields ?? {};
  const address =
    firstSetEnvVariable(host, "GOOGLE_BASE_URL") ?? ofFile ?? "https://storage.googleapis.com";
  const endpoint = parseServiceUrl(String(address), "GOOGLE_BASE_URL or gcs_base_url");
  if (isOpen === true) return { endpoint, tokens: undefined };
  requireTls(endpoint, ALLOW_HTTP, host);
  const chooseSource = () => accessTokenSource(findKeyFile(host), host);
  chooseSource();
  // Each renewal of the token reads the credentials file again.
  return {
    endpoint,
    tokens: new CredentialCache(async () => chooseSource()(), host, "Google"),
  };
}

/**
 * Finds the credentials file. The `GOOGLE_SERVICE_ACCOUNT…` variables take precedence over the
 * application default credentials.
 */
function findKeyFile(host: CredentialDependencies): KeyFile | undefined {
  const inline = firstSetEnvVariable(host, "GOOGLE_SERVICE_ACCOUNT_KEY");
  if (inline !== undefined) return parseKeyFile(inline, "GOOGLE_SERVICE_ACCOUNT_KEY");
  const advice = "the JSON itself belongs in GOOGLE_SERVICE_ACCOUNT_KEY";
  return (
    readNamedKeyFile("GOOGLE_SERVICE_ACCOUNT", host, advice) ??
    readNamedKeyFile("GOOGLE_SERVICE_ACCOUNT_PATH", host, advice) ??
    findDefaultKeyFile(host, advice)
  );
}
