/** Requests access tokens from Google and Azure, and parses the responses. */
import type { AwsEnvironment, CredentialDependencies } from "./aws-host.ts";
import {
  type CredentialServiceRequest,
  callCredentialService,
  isTemporaryStatus,
} from "./credential-service.ts";
import { CredentialsError } from "./credentials.ts";

/** The most characters of a service's error that a message quotes. */
const QUOTE_LENGTH_MAX = 1_000;

export interface AccessToken {
  readonly value: string;
  readonly expiresAtMs?: number | undefined;
}

/** Fetches an access token. Rejects with `CredentialsError`. */
export type TokenSource = () => Promise<AccessToken>;

/** An unvalidated JSON object from an external source. */
export type JsonFields = Readonly<Record<string, unknown>>;

/**
 * Parses a JSON object. Invalid JSON gives an empty object, since the parser's error could quote
 * secrets.
 */
export function parseJsonFields(text: string): JsonFields {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** The value of the first of these variables that is set. */
export function firstSetEnvVariable(
  { environment }: AwsEnvironment,
  ...names: string[]
): string | undefined {
  return names.map((name) => environment[name]?.trim()).find(Boolean);
}

export function isEnvVariableTrue(world: AwsEnvironment, name: string): boolean {
  return /^(1|true|on|yes|y)$/i.test(firstSetEnvVariable(world, name) ?? "");
}

/** Whether a cloud's metadata service may be queried at its well-known address. */
export function mayQueryMetadataService(world: AwsEnvironment): boolean {
  const isOff = firstSetEnvVariable(world, "METADATA_SERVER_DETECTION")?.toLowerCase() === "none";
  return world.mayAskInstance === true && !isOff;
}

/**
 * Refuses an address without TLS, unless a variable allows it.
 *
 * @throws CredentialsError
 */
export function requireTls(url: URL, allowedBy: string, world: AwsEnvironment): URL {
  if (url.protocol === "https:" || isEnvVariableTrue(world, allowedBy)) return url;
  throw new CredentialsError(
    `The connection to ${url.origin} is not encrypted. ` +
      `Use https, or allow it with ${allowedBy}=true`,
  );
}

/** Builds a form-encoded POST request, as OAuth uses. */
export function formPostRequest(url: URL, form: Readonly<Record<string, string>>) {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const body = new URLSearchParams(form).toString();
  return { method: "POST", url, headers, body, isLocal: false } as const;
}

/**
 * Sends a request and resolves with the response body. Any status but 200 is an error.
 * @throws CredentialsError
 */
export async function fetchCredentialText(
  request: CredentialServiceRequest,
  world: AwsEnvironment,
): Promise<string> {
  const { status, text } = await callCredentialService(request, world);
  if (status === 200) return text;
  const { error, error_description: description, message } = parseJsonFields(text);
  const words = [error, Object(error).message, description, message];
  const said = [status, ...words.filter((each) => typeof each === "string")].join(" ");
  // Azure's metadata service returns 410 while it is being updated.
  const mayPass = isTemporaryStatus(status) || status === 410;
  const quote = said.replace(/\s+/g, " ").trim().slice(0, QUOTE_LENGTH_MAX);
  throw new CredentialsError(`${request.origin} answered with ${quote}`, mayPass);
}

/** @throws CredentialsError */
export async function fetchAccessToken(
  request: CredentialServiceRequest,
  host: CredentialDependencies,
): Promise<AccessToken> {
  const requestedAtMs = host.clock.nowMs();
  const fields = parseJsonFields(await fetchCredentialText(request, host));
  const value = fields["access_token"] ?? fields["accessToken"];
  if (typeof value !== "string" || value === "") {
    throw new CredentialsError(`${request.origin} answered without an access token`);
  }
  // The form of the expiry varies: Azure's managed identities return numbers as strings, and some
  // return only `expires_on`. Google's service account impersonation returns a date.
  const ends = [
    requestedAtMs + Number(fields["expires_in"]) * 1_000,
    Number(fields["expires_on"]) * 1_000,
    Date.parse(String(fields["expireTime"])),
  ];
  return { value, expiresAtMs: ends.find(Number.isFinite) };
}

/**
 * Wraps a token source that uses a cloud's metadata service, so that its errors begin with the
 * advice in `none`. This machine may not be in that cloud at all, and most users who get here just
 * lack their keys.
 */
export function withMissingCredentialsAdvice(source: TokenSource, none: string): TokenSource {
  return () =>
    source().catch((error: CredentialsError) => {
      throw new CredentialsError(`${none}. ${error.message}`, error.isTemporary);
    });
}

/**
 * Reads a token from a file that the platform renews.
 * @throws CredentialsError
 */
export function readTokenFile(path: string, host: CredentialDependencies): string {
  const text = host.readFile(path)?.trim();
  if (text) return text;
  // Every JWT begins with `eyJ`. Do not quote a token that was given instead of a path.
  const rest = path.startsWith("eyJ") ? ". Name its file, not the token itself" : `, ${path}`;
  throw new CredentialsError(`Cannot read the token of the workload identity${rest}`);
}
