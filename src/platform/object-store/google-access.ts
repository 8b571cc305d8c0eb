/** Finds the endpoint of Google Cloud Storage, and credentials as Google's tools find them. */
import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import { join } from "node:path";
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
  fetchCredentialText,
  firstSetEnvVariable,
  formPostRequest,
  type JsonFields,
  mayQueryMetadataService,
  parseJsonFields,
  readTokenFile,
  requireTls,
  type TokenSource,
  withMissingCredentialsAdvice,
} from "./tokens.ts";

export interface GoogleAccess {
  readonly endpoint: URL;
  /** Supplies the access tokens. Undefined for an emulator. */
  readonly tokens: CredentialProvider<AccessToken> | undefined;
}

/** A credentials file in JSON, as `gcloud` and the Google Cloud console write it. */
interface KeyFile {
  readonly fields: JsonFields;
  /** The name of the file or variable, for error messages. */
  readonly name: string;
}

const ALLOW_HTTP = "GOOGLE_ALLOW_HTTP";
const FILE_VARIABLES = [
  "GOOGLE_SERVICE_ACCOUNT",
  "GOOGLE_SERVICE_ACCOUNT_PATH",
  "GOOGLE_APPLICATION_CREDENTIALS",
];
/**
 * The only supported universe domain. Sovereign clouds have other addresses, and no token service
 * for keys.
 */
const UNIVERSE = "googleapis.com";
const SCOPE = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL = "https://oauth2.googleapis.com/token";
const TOKEN_SERVICE = "Google's token service";
const NONE =
  "There are no credentials for Google Cloud. Set GOOGLE_APPLICATION_CREDENTIALS, or give this " +
  "pod or machine a service account";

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
  chooseSource(host);
  // Each renewal of the token reads the credentials file again.
  return {
    endpoint,
    tokens: new CredentialCache(async () => chooseSource(host)(), host, "Google"),
  };
}

/** Returns the token URL of the metadata server, or undefined if it must not be queried. */
export function googleMetadataUrl(host: CredentialDependencies): URL | undefined {
  const given = firstSetEnvVariable(
    host,
    "GCE_METADATA_HOST",
    "GCE_METADATA_ROOT",
    "GCE_METADATA_IP",
  );
  if (given === undefined && !mayQueryMetadataService(host)) return undefined;
  const base = parseServiceUrl(`http://${given ?? "169.254.169.254"}`, "GCE_METADATA_HOST");
  return new URL("/computeMetadata/v1/instance/service-accounts/default/token", base);
}

function chooseSource(host: CredentialDependencies): TokenSource {
  const file = findKeyFile(host);
  if (file !== undefined) return sourceOf(file, host);
  const url = googleMetadataUrl(host);
  if (url === undefined) throw new CredentialsError(NONE);
  const headers = { "metadata-flavor": "Google" };
  const origin = "The metadata server";
  const ask = () => fetchAccessToken({ origin, method: "GET", url, headers, isLocal: true }, host);
  return withMissingCredentialsAdvice(ask, NONE);
}

function findKeyFile(host: CredentialDependencies): KeyFile | undefined {
  const inline = firstSetEnvVariable(host, "GOOGLE_SERVICE_ACCOUNT_KEY");
  if (inline !== undefined) return keyFileOf(inline, "GOOGLE_SERVICE_ACCOUNT_KEY");
  const name = FILE_VARIABLES.find((each) => firstSetEnvVariable(host, each));
  if (name !== undefined) {
    const text = host.readFile(firstSetEnvVariable(host, name) ?? "");
    if (text !== undefined) return keyFileOf(text, `the file of ${name}`);
    // The error does not quote the value, since users put the key itself there by mistake.
    throw new CredentialsError(
      `Cannot read the file that ${name} names. Check its path and permissions; the JSON ` +
        "itself belongs in GOOGLE_SERVICE_ACCOUNT_KEY",
    );
  }
  const home = firstSetEnvVariable(host, "HOME");
  const folder =
    firstSetEnvVariable(host, "CLOUDSDK_CONFIG") ?? (home && join(home, ".config", "gcloud"));
  const path = folder && join(folder, "application_default_credentials.json");
  const text = path && host.readFile(path);
  return path && text !== undefined ? keyFileOf(text, path) : undefined;
}

function keyFileOf(text: string, name: string): KeyFile {
  const fields = parseJsonFields(text);
  if (Object.keys(fields).length > 0) return { fields, name };
  throw new CredentialsError(
    `Cannot use ${name}: it is empty, or not valid JSON. Give the key as Google wrote it, ` +
      "not in Base64",
  );
}

function sourceOf(file: KeyFile, host: CredentialDependencies): TokenSource {
  const { fields, name } = file;
  if ((fields["universe_domain"] ?? UNIVERSE) !== UNIVERSE) {
    throw new CredentialsError(`Cannot use ${name}: its universe_domain is not ${UNIVERSE}`);
  }
  const { type = "private_key" in fields ? "service_account" : undefined } = fields;
  if (type === "service_account") return serviceAccount(file, host);
  if (type === "external_account") return externalAccount(file, host);
  if (type === "impersonated_service_account") {
    const source = sourceOf({ fields: Object(fields["source_credentials"]), name }, host);
    return impersonating(source, file, host);
  }
  if (type !== "authorized_user") {
    throw new CredentialsError(
      `Cannot use ${name}: expected JSON with the type service_account, external_account, ` +
        "impersonated_service_account or authorized_user",
    );
  }
  const request = formPostRequest(urlIn(file, "token_uri", host), {
    grant_type: "refresh_token",
    client_id: textIn(file, "client_id"),
    client_secret: textIn(file, "client_secret"),
    refresh_token: textIn(file, "refresh_token"),
  });
  return () => fetchAccessToken({ ...request, origin: TOKEN_SERVICE }, host);
}

/** Exchanges a JWT that the key has signed for a token (RFC 7523). */
function serviceAccount(file: KeyFile, host: CredentialDependencies): TokenSource {
  const url = urlIn(file, "token_uri", host);
  const iss = textIn(file, "client_email");
  const key = privateKeyOf(file);
  return () => {
    const iat = Math.floor(host.clock.nowMs() / 1_000);
    const signed = [
      { alg: "RS256", typ: "JWT", kid: file.fields["private_key_id"] },
      // The JWT's audience is always Google's public token URL, even if the request goes to a
      // private endpoint.
      { iss, scope: SCOPE, aud: TOKEN_URL, iat, exp: iat + 3_600 },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const assertion = `${signed}.${sign("sha256", Buffer.from(signed), key).toString("base64url")}`;
    const form = { grant_type: "urn:ietf:params:oauth:grant-type:jwt-bearer", assertion };
    return fetchAccessToken({ ...formPostRequest(url, form), origin: TOKEN_SERVICE }, host);
  };
}

function privateKeyOf(file: KeyFile): KeyObject {
  const text = textIn(file, "private_key");
  try {
    return createPrivateKey(text);
  } catch {
    throw new CredentialsError(`Cannot use ${file.name}: its private_key is no key in PEM`);
  }
}

/** Workload identity federation: exchanges the token of another platform (RFC 8693). */
function externalAccount(file: KeyFile, host: CredentialDependencies): TokenSource {
  const url = urlIn(file, "token_url", host);
  const readSubject = subjectOf(file, host);
  const form = {
    grant_type: "urn:ietf:params:oauth:grant-type:token-exchange",
    requested_token_type: "urn:ietf:params:oauth:token-type:access_token",
    scope: SCOPE,
    audience: textIn(file, "audience"),
    subject_token_type: textIn(file, "subject_token_type"),
  };
  const source = async () => {
    const request = formPostRequest(url, { ...form, subject_token: await readSubject() });
    return await fetchAccessToken({ ...request, origin: TOKEN_SERVICE }, host);
  };
  const isDirect = !file.fields["service_account_impersonation_url"];
  return isDirect ? source : impersonating(source, file, host);
}

function subjectOf({ fields, name }: KeyFile, host: CredentialDependencies): () => Promise<string> {
  const { file, url, headers = {}, format, environment_id } = Object(fields["credential_source"]);
  if (environment_id !== undefined || typeof (file ?? url) !== "string") {
    throw new CredentialsError(
      `Cannot use ${name}: its credential_source has to be a file or a URL with a token. ` +
        "Stet takes neither AWS roles, nor programs, nor certificates",
    );
  }
  const origin = "The credential_source";
  const read = () => {
    if (typeof file === "string") return readTokenFile(file, host);
    const address = parseServiceUrl(url, origin);
    const isLocal = address.protocol === "http:";
    return fetchCredentialText({ origin, method: "GET", url: address, headers, isLocal }, host);
  };
  return async () => {
    const text = await read();
    if (format?.type !== "json") return text.trim();
    return textIn({ fields: parseJsonFields(text), name: origin }, format.subject_token_field_name);
  };
}

function impersonating(
  source: TokenSource,
  file: KeyFile,
  host: CredentialDependencies,
): TokenSource {
  const url = urlIn(file, "service_account_impersonation_url", host);
  const body = JSON.stringify({ scope: [SCOPE], delegates: file.fields["delegates"] });
  return async () => {
    const { value } = await source();
    const headers = { authorization: `Bearer ${value}`, "content-type": "application/json" };
    const origin = "Google's service for impersonation";
    return await fetchAccessToken(
      { origin, method: "POST", url, headers, body, isLocal: false },
      host,
    );
  };
}

function textIn({ fields, name }: KeyFile, field: string): string {
  const value = fields[field];
  if (typeof value === "string" && value !== "") return value;
  throw new CredentialsError(`Cannot use ${name}: it has no ${field}`);
}

function urlIn(file: KeyFile, field: string, host: CredentialDependencies): URL {
  const text = field === "token_uri" && !file.fields[field] ? TOKEN_URL : textIn(file, field);
  return requireTls(parseServiceUrl(text, `The ${field} in ${file.name}`), ALLOW_HTTP, host);
}
