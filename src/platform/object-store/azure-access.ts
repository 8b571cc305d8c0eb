/** Finds the storage account at Azure and its credentials, in the variables of the original. */
import {
  type AwsHost,
  CredentialCache,
  type CredentialProvider,
  CredentialsError,
  serviceUrl,
} from "#platform/aws/index";
import {
  type AccessToken,
  askToken,
  asLastResort,
  isOn,
  mayAskMetadata,
  postForm,
  readTokenFile,
  requireTls,
  type TokenSource,
  variable,
} from "./tokens.ts";

export interface AzureAccess {
  /** May have a path: emulators have the account there. */
  readonly endpoint: URL;
  readonly credentials:
    | { readonly account: string; readonly key: Uint8Array }
    | { readonly signature: Readonly<Record<string, string>> }
    | { readonly tokens: CredentialProvider<AccessToken> };
}

/** What a connection string can say, by its names in lower case. */
type Connection = Readonly<Record<string, string | undefined>>;

const ALLOW_HTTP = "AZURE_ALLOW_HTTP";
const RESOURCE = "https://storage.azure.com";
/** Microsoft publishes this account, which every emulator has. */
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
 * The first source that is set up counts, even if it fails later. Nothing is sent yet.
 *
 * @param named the account, if the destination names it
 * @throws CredentialsError
 */
export function findAzureAccess(host: AwsHost, named?: string): AzureAccess {
  const given = named ?? variable(host, "AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT");
  const isForced = isOn(host, "AZURE_STORAGE_USE_EMULATOR");
  const connection: Connection = isForced ? EMULATOR : readConnection(host, given);
  const replacement = variable(host, "AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT");
  const isEmulator = isForced || (connection === EMULATOR && replacement === undefined);
  const account = given ?? connection["accountname"];
  const emulator = variable(host, "AZURITE_BLOB_STORAGE_URL") ?? "http://127.0.0.1:10000";
  const address = isEmulator
    ? `${emulator.replace(/\/$/, "")}/${account}`
    : (replacement ??
      connection["blobendpoint"] ??
      `https://${checked(account)}.blob.${connection["endpointsuffix"] ?? "core.windows.net"}`);
  const endpoint = serviceUrl(address, "The endpoint of the storage account");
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

/** Where a managed identity gets tokens; `undefined` if the metadata service must not be asked. */
export function azureIdentityUrl(host: AwsHost): URL | undefined {
  const given = variable(
    host,
    "AZURE_MSI_ENDPOINT",
    "AZURE_IDENTITY_ENDPOINT",
    "IDENTITY_ENDPOINT",
  );
  if (given !== undefined) return serviceUrl(given, "The endpoint of the managed identity");
  const wellKnown = "http://169.254.169.254/metadata/identity/oauth2/token";
  return mayAskMetadata(host) ? new URL(wellKnown) : undefined;
}

/** A connection string for another account is that of another program. */
function readConnection(host: AwsHost, account: string | undefined): Connection {
  const text = variable(host, "AZURE_STORAGE_CONNECTION_STRING") ?? "";
  const pairs = Array.from(text.matchAll(/(\w+)=([^;]+)/g), ([, name = "", value]) => [
    name.toLowerCase(),
    value,
  ]);
  const written: Connection = Object.fromEntries(pairs);
  const connection: Connection = /^true/i.test(written["usedevelopmentstorage"] ?? "")
    ? EMULATOR
    : written;
  // With a SAS token, only the endpoint names the account.
  const { blobendpoint = "", accountname = accountAt(blobendpoint) ?? account } = connection;
  return account === undefined || accountname === account ? connection : {};
}

/** The account in one of Azure's own addresses, also in a private or a zonal one. */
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
  host: AwsHost,
  account: string | undefined,
  connection: Connection,
): AzureAccess["credentials"] {
  const cached = (source: TokenSource) => ({ tokens: new CredentialCache(source, host, "Azure") });
  const value = variable(host, "AZURE_STORAGE_TOKEN");
  if (value !== undefined) return cached(() => Promise.resolve({ value }));
  const key = variable(host, ...KEY_VARIABLES) ?? connection["accountkey"];
  if (key !== undefined) {
    if (!/^[\w+/]+=*$/.test(key)) throw new CredentialsError("The account key is not in Base64");
    return { account: checked(account), key: Buffer.from(key, "base64") };
  }
  const application = applicationSource(host);
  if (application !== undefined) return cached(application);
  const shared =
    variable(host, "AZURE_STORAGE_SAS_KEY", "AZURE_STORAGE_SAS_TOKEN") ??
    connection["sharedaccesssignature"];
  if (shared === undefined) return cached(managedIdentity(host));
  // A plus belongs to the Base64 of the signature, and is no blank.
  const signature = Object.fromEntries(new URLSearchParams(shared.replaceAll("+", "%2B")));
  if ("sig" in signature && "sv" in signature) return { signature };
  throw new CredentialsError("The SAS token has to be the query alone, with sv= and sig=");
}

/** An application of Entra ID, with the token of a workload identity or with a secret. */
function applicationSource(host: AwsHost): TokenSource | undefined {
  const file = variable(host, "AZURE_FEDERATED_TOKEN_FILE");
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
  const url = requireTls(serviceUrl(address, "AZURE_AUTHORITY_HOST"), ALLOW_HTTP, host);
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
    return await askToken({ ...postForm(url, { ...form, ...proof }), origin: "Entra ID" }, host);
  };
}

/** Machines ask their metadata service; App Service and Container Apps name an agent of theirs. */
function managedIdentity(host: AwsHost): TokenSource {
  // A node must not quietly take the identity of its machine in place of these.
  const other = isOn(host, "AZURE_USE_AZURE_CLI") ? "AZURE_USE_AZURE_CLI" : undefined;
  const certificate = "AZURE_CLIENT_CERTIFICATE_PATH";
  const unknown = variable(host, certificate) === undefined ? other : certificate;
  if (unknown !== undefined) throw new CredentialsError(`Stet cannot use ${unknown}. ${NONE}`);
  const url = azureIdentityUrl(host);
  if (url === undefined) throw new CredentialsError(NONE);
  const secret = variable(host, "IDENTITY_HEADER");
  const isAgent = secret !== undefined;
  const [identity] = Object.entries({
    [isAgent ? "principal_id" : "object_id"]: variable(host, "AZURE_OBJECT_ID"),
    [isAgent ? "mi_res_id" : "msi_res_id"]: variable(host, "AZURE_MSI_RESOURCE_ID"),
    client_id: setting(host, "CLIENT_ID"),
  }).filter((pair): pair is [string, string] => pair[1] !== undefined);
  url.searchParams.set("api-version", isAgent ? "2019-08-01" : "2018-02-01");
  url.searchParams.set("resource", RESOURCE);
  if (identity !== undefined) url.searchParams.set(...identity);
  const headers = { metadata: "true", ...(isAgent && { "x-identity-header": secret }) };
  const origin = "The endpoint of the managed identity";
  const ask = () => askToken({ origin, method: "GET", url, headers, isLocal: true }, host);
  return asLastResort(ask, NONE);
}

/** Variables of Entra ID have a second name, for storage alone. */
function setting(host: AwsHost, name: string): string | undefined {
  return variable(host, `AZURE_STORAGE_${name}`, `AZURE_${name}`);
}
