/**
 * Finds the Azure storage account and its credentials, in the environment variables that Restate
 * uses.
 */
import {
  CredentialCache,
  type CredentialDependencies,
  type CredentialProvider,
  CredentialsError,
  parseServiceUrl,
} from "#platform/aws/index";
import {
  type AccessToken,
  fetchAccessToken,
  firstSetEnvVariable,
  formPostRequest,
  isEnvVariableTrue,
  mayQueryMetadataService,
  readTokenFile,
  requireTls,
  type TokenSource,
  withMissingCredentialsAdvice,
} from "#platform/aws/tokens";

export interface AzureAccess {
  /** The URL of the blob service. For an emulator, its path has the account name. */
  readonly endpoint: URL;
  readonly credentials:
    | { readonly account: string; readonly key: Uint8Array }
    | { readonly signature: Readonly<Record<string, string>> }
    | { readonly tokens: CredentialProvider<AccessToken> };
}

/** The fields of a connection string, by lower-case name. */
type Connection = Readonly<Record<string, string | undefined>>;

const ALLOW_HTTP = "AZURE_ALLOW_HTTP";
const RESOURCE = "https://storage.azure.com";
/** The well-known account name and key of Azure's storage emulators. They are not secret. */
const EMULATOR = {
  accountname: "devstoreaccount1",
  accountkey:
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==",
};
const KEY_VARIABLES = ["ACCOUNT_KEY", "ACCESS_KEY", "MASTER_KEY", "KEY"].map(
  (name) => `AZURE_STORAGE_${name}`,
);
const NONE =
  "There are no credentials for Azure. Set AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_TOKEN, " +
  "or give this pod or machine an identity";

/**
 * Resolves the endpoint and credentials without sending a request. The first source that is set up
 * is used, even if it fails later.
 * @param named the account, if the destination names it
 * @throws CredentialsError
 */
export function findAzureAccess(host: CredentialDependencies, named?: string): AzureAccess {
  const given =
    named ?? firstSetEnvVariable(host, "AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT");
  const isForced = isEnvVariableTrue(host, "AZURE_STORAGE_USE_EMULATOR");
  const connection: Connection = isForced ? EMULATOR : readConnection(host, given);
  const replacement = firstSetEnvVariable(host, "AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT");
  const isEmulator = isForced || (connection === EMULATOR && replacement === undefined);
  const account = given ?? connection["accountname"];
  const emulator =
    firstSetEnvVariable(host, "AZURITE_BLOB_STORAGE_URL") ?? "http://127.0.0.1:10000";
  const address = isEmulator
    ? `${emulator.replace(/\/$/, "")}/${account}`
    : (replacement ??
      connection["blobendpoint"] ??
      `https://${checked(account)}.blob.${connection["endpointsuffix"] ?? "core.windows.net"}`);
  const endpoint = parseServiceUrl(address, "The endpoint of the storage account");
  const reached = accountAt(endpoint.href) ?? named;
  if (named !== undefined && reached !== named) {
    throw new CredentialsError(
      `The destination names the account ${named}, but the endpoint is that of the account ` +
        `${reached}. Unset or correct AZURE_STORAGE_ENDPOINT`,
    );
  }
  if (!isEmulator) requireTls(endpoint, ALLOW_HTTP, host);
  return { endpoint, credentials: findCredentials(host, account, connection) };
}

/** Returns the token endpoint for a managed identity, or undefined if it must not be queried. */
export function azureIdentityUrl(host: CredentialDependencies): URL | undefined {
  const given = firstSetEnvVariable(
    host,
    "AZURE_MSI_ENDPOINT",
    "AZURE_IDENTITY_ENDPOINT",
    "IDENTITY_ENDPOINT",
  );
  if (given !== undefined) return parseServiceUrl(given, "The endpoint of the managed identity");
  const wellKnown = "http://169.254.169.254/metadata/identity/oauth2/token";
  return mayQueryMetadataService(host) ? new URL(wellKnown) : undefined;
}

/**
 * Parses the connection string. Ignores it if it names another account, since it is then meant for
 * another program.
 */
function readConnection(host: CredentialDependencies, account: string | undefined): Connection {
  const text = firstSetEnvVariable(host, "AZURE_STORAGE_CONNECTION_STRING") ?? "";
  const pairs = Array.from(text.matchAll(/(\w+)=([^;]+)/g), ([, name = "", value]) => [
    name.toLowerCase(),
    value,
  ]);
  const written: Connection = Object.fromEntries(pairs);
  const connection: Connection = /^true/i.test(written["usedevelopmentstorage"] ?? "")
    ? EMULATOR
    : written;
  // A connection string with a SAS token has no account name, so take the name from the endpoint.
  const { blobendpoint = "", accountname = accountAt(blobendpoint) ?? account } = connection;
  return account === undefined || accountname === account ? connection : {};
}

/** Extracts the account name from an Azure address, including private and zonal addresses. */
function accountAt(address: string): string | undefined {
  return /^https?:\/\/([a-z\d]+)(?:\.\w+)?\.blob\.(?:core|storage\.azure)\./.exec(address)?.[1];
}

function checked(account: string | undefined): string {
  if (account !== undefined && /^[a-z\d]{3,24}$/.test(account)) return account;
  throw new CredentialsError(
    "Set AZURE_STORAGE_ACCOUNT_NAME to the name of the storage account, which has 3 to 24 " +
      "lowercase letters and digits",
  );
}

function findCredentials(
  host: CredentialDependencies,
  account: string | undefined,
  connection: Connection,
): AzureAccess["credentials"] {
  const cached = (source: TokenSource) => ({ tokens: new CredentialCache(source, host, "Azure") });
  const value = firstSetEnvVariable(host, "AZURE_STORAGE_TOKEN");
  if (value !== undefined) return cached(() => Promise.resolve({ value }));
  const key = firstSetEnvVariable(host, ...KEY_VARIABLES) ?? connection["accountkey"];
  if (key !== undefined) {
    if (!/^[\w+/]+=*$/.test(key)) throw new CredentialsError("The account key is not in Base64");
    return { account: checked(account), key: Buffer.from(key, "base64") };
  }
  const application = applicationSource(host);
  if (application !== undefined) return cached(application);
  const shared =
    firstSetEnvVariable(host, "AZURE_STORAGE_SAS_KEY", "AZURE_STORAGE_SAS_TOKEN") ??
    connection["sharedaccesssignature"];
  if (shared === undefined) return cached(managedIdentity(host));
  // Escape plus signs before parsing: in a SAS token they are part of the Base64 signature, not
  // encoded spaces.
  const signature = Object.fromEntries(new URLSearchParams(shared.replaceAll("+", "%2B")));
  if ("sig" in signature && "sv" in signature) return { signature };
  throw new CredentialsError("The SAS token has to be the query alone, with sv= and sig=");
}

/**
 * Returns the token source for an Entra ID application with a workload identity or a client secret.
 */
function applicationSource(host: CredentialDependencies): TokenSource | undefined {
  const file = firstSetEnvVariable(host, "AZURE_FEDERATED_TOKEN_FILE");
  const secret = setting(host, "CLIENT_SECRET");
  if (file === undefined && secret === undefined) return undefined;
  const client = setting(host, "CLIENT_ID");
  const tenant = setting(host, "TENANT_ID") ?? setting(host, "AUTHORITY_ID");
  if (client === undefined || tenant === undefined) {
    const name = file === undefined ? "AZURE_CLIENT_SECRET" : "AZURE_FEDERATED_TOKEN_FILE";
    throw new CredentialsError(`${name} needs AZURE_CLIENT_ID and AZURE_TENANT_ID`);
  }
  const authority = setting(host, "AUTHORITY_HOST") ?? "https://login.microsoftonline.com";
  const address = `${authority.replace(/\/$/, "")}/${tenant}/oauth2/v2.0/token`;
  const url = requireTls(parseServiceUrl(address, "AZURE_AUTHORITY_HOST"), ALLOW_HTTP, host);
  const form = {
    grant_type: "client_credentials",
    client_id: client,
    scope: `${RESOURCE}/.default`,
  };
  return async () => {
    const proof =
      file === undefined
        ? { client_secret: secret ?? "" }
        : {
            client_assertion_type: "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
            client_assertion: readTokenFile(file, host),
          };
    return await fetchAccessToken(
      { ...formPostRequest(url, { ...form, ...proof }), origin: "Entra ID" },
      host,
    );
  };
}

/**
 * Returns the token source for a managed identity. VMs use their metadata service, while App
 * Service and Container Apps name a local agent.
 */
function managedIdentity(host: CredentialDependencies): TokenSource {
  // Refuse unsupported credential settings, rather than silently using the machine's identity
  // instead.
  const other = isEnvVariableTrue(host, "AZURE_USE_AZURE_CLI") ? "AZURE_USE_AZURE_CLI" : undefined;
  const certificate = "AZURE_CLIENT_CERTIFICATE_PATH";
  const unknown = firstSetEnvVariable(host, certificate) === undefined ? other : certificate;
  if (unknown !== undefined) throw new CredentialsError(`Stet cannot use ${unknown}. ${NONE}`);
  const url = azureIdentityUrl(host);
  if (url === undefined) throw new CredentialsError(NONE);
  const secret = firstSetEnvVariable(host, "IDENTITY_HEADER");
  const isAgent = secret !== undefined;
  const [identity] = Object.entries({
    [isAgent ? "principal_id" : "object_id"]: firstSetEnvVariable(host, "AZURE_OBJECT_ID"),
    [isAgent ? "mi_res_id" : "msi_res_id"]: firstSetEnvVariable(host, "AZURE_MSI_RESOURCE_ID"),
    client_id: setting(host, "CLIENT_ID"),
  }).filter((pair): pair is [string, string] => pair[1] !== undefined);
  url.searchParams.set("api-version", isAgent ? "2019-08-01" : "2018-02-01");
  url.searchParams.set("resource", RESOURCE);
  if (identity !== undefined) url.searchParams.set(...identity);
  const headers = { metadata: "true", ...(isAgent && { "x-identity-header": secret }) };
  const origin = "The endpoint of the managed identity";
  const ask = () => fetchAccessToken({ origin, method: "GET", url, headers, isLocal: true }, host);
  return withMissingCredentialsAdvice(ask, NONE);
}

/** Reads an Entra ID variable. Its storage-specific `AZURE_STORAGE_` form takes precedence. */
function setting(host: CredentialDependencies, name: string): string | undefined {
  return firstSetEnvVariable(host, `AZURE_STORAGE_${name}`, `AZURE_${name}`);
}
