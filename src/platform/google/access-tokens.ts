/** Obtains access tokens from each kind of Google's credentials. */
import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import {
  type CredentialDependencies,
  type CredentialServiceRequest,
  CredentialsError,
  parseServiceUrl,
} from "#platform/aws/index";
import {
  fetchAccessToken,
  fetchCredentialText,
  firstSetEnvVariable,
  formPostRequest,
  mayQueryMetadataService,
  parseJsonFields,
  readTokenFile,
  type TokenSource,
  withMissingCredentialsAdvice,
} from "#platform/aws/tokens";
import { credentialTypeOf, type KeyFile, TOKEN_URL, textIn, urlIn } from "./key-file.ts";

/** The service account that a credentials file impersonates. */
export interface Impersonation {
  /** The URL of the `:generateAccessToken` API method for the service account. */
  readonly url: URL;
  readonly delegates: unknown;
  /** Supplies the tokens of the identity that may impersonate the account. */
  readonly source: TokenSource;
}

const SCOPE = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_SERVICE = "Google's token service";
const IMPERSONATION_URL = "service_account_impersonation_url";
const NONE =
  "There are no credentials for Google Cloud. Set GOOGLE_APPLICATION_CREDENTIALS, or give this " +
  "pod or machine a service account";

/**
 * Checks the credentials, and returns the source of their tokens. Without a file, the source is the
 * metadata server.
 * @throws CredentialsError
 */
export function accessTokenSource(
  file: KeyFile | undefined,
  host: CredentialDependencies,
): TokenSource {
  if (file === undefined)
    return metadataSource("token", (request) => fetchAccessToken(request, host), host);
  const impersonation = impersonationOf(file, host);
  if (impersonation === undefined) return directSource(file, host);
  const { url, delegates, source } = impersonation;
  const fields = { scope: [SCOPE], delegates };
  return async () => await fetchAccessToken(await impersonationRequest(url, fields, source), host);
}

/** Returns a URL of the metadata server, or undefined if the server must not be queried. */
export function googleMetadataUrl(
  host: CredentialDependencies,
  resource = "token",
): URL | undefined {
  const given = firstSetEnvVariable(
    host,
    "GCE_METADATA_HOST",
    "GCE_METADATA_ROOT",
    "GCE_METADATA_IP",
  );
  if (given === undefined && !mayQueryMetadataService(host)) return undefined;
  const base = parseServiceUrl(`http://${given ?? "169.254.169.254"}`, "GCE_METADATA_HOST");
  return new URL(`/computeMetadata/v1/instance/service-accounts/default/${resource}`, base);
}

/**
 * Returns a source that reads a resource of this machine's service account with `fetchToken`.
 * @throws CredentialsError if the metadata server must not be queried
 */
export function metadataSource(
  resource: string,
  fetchToken: (request: CredentialServiceRequest) => ReturnType<TokenSource>,
  host: CredentialDependencies,
): TokenSource {
  const url = googleMetadataUrl(host, resource);
  if (url === undefined) throw new CredentialsError(NONE);
  const headers = { "metadata-flavor": "Google" };
  const origin = "The metadata server";
  const ask = () => fetchToken({ origin, method: "GET", url, headers, isLocal: true });
  return withMissingCredentialsAdvice(ask, NONE);
}

/**
 * Returns the impersonation that a file describes, if any.
 * @throws CredentialsError
 */
export function impersonationOf(
  file: KeyFile,
  host: CredentialDependencies,
): Impersonation | undefined {
  const { fields, name } = file;
  const type = credentialTypeOf(file);
  const isFederated = type === "external_account" && Boolean(fields[IMPERSONATION_URL]);
  if (!isFederated && type !== "impersonated_service_account") return undefined;
  const source = isFederated
    ? externalAccount(file, host)
    : accessTokenSource({ fields: Object(fields["source_credentials"]), name }, host);
  return { source, url: urlIn(file, IMPERSONATION_URL, host), delegates: fields["delegates"] };
}

/** Builds a request to the IAM Credentials API, with an access token from `source`. */
export async function impersonationRequest(
  url: URL,
  fields: object,
  source: TokenSource,
): Promise<CredentialServiceRequest> {
  const { value } = await source();
  const headers = { authorization: `Bearer ${value}`, "content-type": "application/json" };
  const origin = "Google's service for impersonation";
  return { origin, method: "POST", url, headers, body: JSON.stringify(fields), isLocal: false };
}

function directSource(file: KeyFile, host: CredentialDependencies): TokenSource {
  const { name } = file;
  const type = credentialTypeOf(file);
  if (type === "external_account") return externalAccount(file, host);
  if (type === "service_account") {
    const nextRequest = assertionRequests(file, { scope: SCOPE }, host);
    return () => fetchAccessToken(nextRequest(), host);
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

/**
 * Returns a function that builds requests which exchange a JWT, signed with a service account's
 * key, for a token (RFC 7523).
 * @param claims choose the kind of token: `scope` or `target_audience`
 * @throws CredentialsError
 */
export function assertionRequests(
  file: KeyFile,
  claims: object,
  host: CredentialDependencies,
): () => CredentialServiceRequest {
  const url = urlIn(file, "token_uri", host);
  const iss = textIn(file, "client_email");
  const key = privateKeyOf(file);
  return () => {
    const iat = Math.floor(host.clock.nowMs() / 1_000);
    const signed = [
      { alg: "RS256", typ: "JWT", kid: file.fields["private_key_id"] },
      // The JWT's audience is always Google's public token URL, even if the request goes to a
      // private endpoint.
      { iss, ...claims, aud: TOKEN_URL, iat, exp: iat + 3_600 },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const assertion = `${signed}.${sign("sha256", Buffer.from(signed), key).toString("base64url")}`;
    const form = { grant_type: "urn:ietf:params:oauth:grant-type:jwt-bearer", assertion };
    return { ...formPostRequest(url, form), origin: TOKEN_SERVICE };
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
  return async () => {
    const request = formPostRequest(url, { ...form, subject_token: await readSubject() });
    return await fetchAccessToken({ ...request, origin: TOKEN_SERVICE }, host);
  };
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
