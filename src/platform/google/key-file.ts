/** Finds and reads Google's credentials files. */
import { join } from "node:path";
import {
  type CredentialDependencies,
  CredentialsError,
  parseServiceUrl,
} from "#platform/aws/index";
import {
  firstSetEnvVariable,
  type JsonFields,
  parseJsonFields,
  requireTls,
} from "#platform/aws/tokens";

/** A credentials file in JSON, as `gcloud` and the Google Cloud console write it. */
export interface KeyFile {
  readonly fields: JsonFields;
  /** The name of the file or variable, for error messages. */
  readonly name: string;
}

/** The variable that allows endpoints without TLS. */
export const ALLOW_HTTP = "GOOGLE_ALLOW_HTTP";
export const TOKEN_URL = "https://oauth2.googleapis.com/token";
/**
 * The only supported universe domain (Google's term for a separate cloud). Sovereign clouds have
 * other addresses, and no service that exchanges keys for tokens.
 */
const UNIVERSE = "googleapis.com";

/**
 * Returns the file of the application default credentials, or undefined if there is none.
 * @param advice see `readNamedKeyFile`
 * @throws CredentialsError
 */
export function findDefaultKeyFile(
  host: CredentialDependencies,
  advice = "the variable takes a path, not the JSON itself",
): KeyFile | undefined {
  const named = readNamedKeyFile("GOOGLE_APPLICATION_CREDENTIALS", host, advice);
  if (named !== undefined) return named;
  const home = firstSetEnvVariable(host, "HOME");
  const folder =
    firstSetEnvVariable(host, "CLOUDSDK_CONFIG") ?? (home && join(home, ".config", "gcloud"));
  const path = folder && join(folder, "application_default_credentials.json");
  const text = path && host.readFile(path);
  return path && text !== undefined ? parseKeyFile(text, path) : undefined;
}

/**
 * Reads the file that a variable names. Returns undefined if the variable is not set.
 * @param advice ends the error, for users who have put the key itself into the variable
 * @throws CredentialsError
 */
export function readNamedKeyFile(
  variable: string,
  host: CredentialDependencies,
  advice: string,
): KeyFile | undefined {
  const path = firstSetEnvVariable(host, variable);
  if (path === undefined) return undefined;
  const text = host.readFile(path);
  if (text !== undefined) return parseKeyFile(text, `the file of ${variable}`);
  // The error does not quote the value, since it may be the key.
  throw new CredentialsError(
    `Cannot read the file that ${variable} names. Check its path and permissions; ${advice}`,
  );
}

/**
 * Parses the JSON of a credentials file.
 * @throws CredentialsError
 */
export function parseKeyFile(text: string, name: string): KeyFile {
  const fields = parseJsonFields(text);
  if (Object.keys(fields).length > 0) return { fields, name };
  throw new CredentialsError(
    `Cannot use ${name}: it is empty, or not valid JSON. Give the key as Google wrote it, ` +
      "not in Base64",
  );
}

/**
 * Returns the kind of credentials, such as `service_account`.
 * @throws CredentialsError if they belong to another universe domain
 */
export function credentialTypeOf({ fields, name }: KeyFile): unknown {
  if ((fields["universe_domain"] ?? UNIVERSE) !== UNIVERSE) {
    throw new CredentialsError(`Cannot use ${name}: its universe_domain is not ${UNIVERSE}`);
  }
  return fields["type"] ?? ("private_key" in fields ? "service_account" : undefined);
}

/**
 * Returns a string field of a credentials file.
 * @throws CredentialsError if the field is missing
 */
export function textIn({ fields, name }: KeyFile, field: string): string {
  const value = fields[field];
  if (typeof value === "string" && value !== "") return value;
  throw new CredentialsError(`Cannot use ${name}: it has no ${field}`);
}

/**
 * Returns a URL field of a credentials file.
 * @throws CredentialsError if the field is not a URL, or lacks TLS
 */
export function urlIn(file: KeyFile, field: string, host: CredentialDependencies): URL {
  const text = field === "token_uri" && !file.fields[field] ? TOKEN_URL : textIn(file, field);
  return requireTls(parseServiceUrl(text, `The ${field} in ${file.name}`), ALLOW_HTTP, host);
}
