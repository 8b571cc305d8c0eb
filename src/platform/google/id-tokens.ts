/** Mints Google ID tokens with the application default credentials. */
import { errorMessage } from "#base/error-message";
import { urlPath } from "#base/url-path";
import {
  type CredentialDependencies,
  type CredentialServiceRequest,
  CredentialsError,
  parseServiceUrl,
} from "#platform/aws/index";
import {
  type AccessToken,
  fetchCredentialText,
  firstSetEnvVariable,
  parseJsonFields,
  requireTls,
} from "#platform/aws/tokens";
import {
  accessTokenSource,
  assertionRequests,
  type Impersonation,
  impersonationOf,
  impersonationRequest,
  metadataSource,
} from "./access-tokens.ts";
import { ALLOW_HTTP, credentialTypeOf, findDefaultKeyFile } from "./key-file.ts";

export interface IdTokenRequest {
  readonly audience: string;
  /**
   * The service account to impersonate. If omitted, the token is for the credentials' own account.
   */
  readonly serviceAccount?: string | undefined;
}

export interface IdToken extends AccessToken {
  /** The email address of the token's service account, if the token includes it. */
  readonly email?: string | undefined;
}

/** Cloud Run checks this header, and leaves `authorization` to the service. */
export const ID_TOKEN_HEADER = "x-serverless-authorization";

/** `gcloud` reads the endpoint of the IAM Credentials API from this variable too. */
const IAM_VARIABLE = "CLOUDSDK_API_ENDPOINT_OVERRIDES_IAMCREDENTIALS";
const IAM_ENDPOINT = "https://iamcredentials.googleapis.com";
const JWT = /^[\w-]+\.([\w-]+)\.[\w-]+$/;
/** Google's tokens have about 1 kB. A longer one would exceed the header limits of servers. */
const TOKEN_LENGTH_MAX = 8_192;

/**
 * Mints one token. Reads the credentials file each time, so that a rotated key needs no restart.
 * @throws CredentialsError
 */
export async function mintIdToken(
  { audience, serviceAccount }: IdTokenRequest,
  host: CredentialDependencies,
): Promise<IdToken> {
  const file = findDefaultKeyFile(host);
  if (serviceAccount !== undefined) {
    const source = accessTokenSource(file, host);
    const url = impersonationUrlOf(serviceAccount, host);
    return await impersonate({ url, source, delegates: undefined }, audience, host);
  }
  if (file === undefined) {
    // Request the token format `full`: only it includes the account's email address, which
    // Identity-Aware Proxy requires.
    const resource = `identity?${new URLSearchParams({ audience, format: "full" })}`;
    return await metadataSource(resource, (request) => fetchIdToken(request, host), host)();
  }
  const impersonation = impersonationOf(file, host);
  if (impersonation !== undefined) return await impersonate(impersonation, audience, host);
  if (credentialTypeOf(file) !== "service_account") {
    throw new CredentialsError(
      `Cannot use ${file.name}: only service accounts have ID tokens. Register the deployment ` +
        "with --gcp-impersonate-service-account",
    );
  }
  const request = assertionRequests(file, { target_audience: audience }, host)();
  const advice = `Check that the key in ${file.name} is still enabled, and this machine's clock`;
  return await fetchIdToken(request, host, "id_token").catch(withAdvice(advice));
}

function impersonationUrlOf(account: string, host: CredentialDependencies): URL {
  const endpoint = firstSetEnvVariable(host, IAM_VARIABLE) ?? IAM_ENDPOINT;
  const path = urlPath`/v1/projects/-/serviceAccounts/${account}`;
  const base = requireTls(parseServiceUrl(endpoint, IAM_VARIABLE), ALLOW_HTTP, host);
  return new URL(`${path}:generateIdToken`, base);
}

async function impersonate(
  { url, source, delegates }: Impersonation,
  audience: string,
  host: CredentialDependencies,
): Promise<IdToken> {
  const method = new URL(url.href.replace(/:generateAccessToken$/, ":generateIdToken"));
  const fields = { audience, includeEmail: true, delegates };
  const request = await impersonationRequest(method, fields, source);
  const advice =
    "Enable the IAM Credentials API, and grant the node's identity " +
    "roles/iam.serviceAccountOpenIdTokenCreator on the service account";
  return await fetchIdToken(request, host, "token").catch(withAdvice(advice));
}

/**
 * Sends a request, and parses the ID token in the response.
 * @param field the JSON field with the token. If omitted, the whole body is the token.
 */
async function fetchIdToken(
  request: CredentialServiceRequest,
  host: CredentialDependencies,
  field?: string,
): Promise<IdToken> {
  const text = await fetchCredentialText(request, host);
  const value = field === undefined ? text.trim() : String(parseJsonFields(text)[field]);
  const [, payload = ""] = JWT.exec(value) ?? [];
  const { exp, email } = parseJsonFields(Buffer.from(payload, "base64url").toString());
  if (typeof exp !== "number" || value.length > TOKEN_LENGTH_MAX) {
    throw new CredentialsError(`${request.origin} answered without a valid ID token`);
  }
  return { value, expiresAtMs: exp * 1_000, email: typeof email === "string" ? email : undefined };
}

/** Returns an error handler that adds advice to a refusal, but not to an outage. */
function withAdvice(advice: string): (error: unknown) => never {
  return (error) => {
    if (error instanceof CredentialsError && error.isTemporary) throw error;
    throw new CredentialsError(`${errorMessage(error).replace(/\.$/, "")}. ${advice}`);
  };
}
