/** Derives a source of credentials from the settings of an AWS profile. */
import type { CredentialDependencies } from "./aws-host.ts";
import { runCredentialProcess } from "./credential-process.ts";
import { type CredentialSource, CredentialsError, credentialsFromKeys } from "./credentials.ts";
import { containerRoleSource, instanceRoleSource } from "./machine-roles.ts";
import type { Profile, Profiles } from "./profiles.ts";
import { assumeRole, assumeRoleWithToken } from "./sts.ts";

/** The inputs of one search for credentials. */
export interface CredentialSearchContext {
  readonly host: CredentialDependencies;
  readonly profiles: Profiles;
  /** The region whose STS endpoint is used. */
  readonly region: string;
}

/** Returns a source for the keys in `AWS_ACCESS_KEY_ID` and related variables, if they are set. */
export function environmentCredentials({
  environment,
}: CredentialDependencies): CredentialSource | undefined {
  const keys = credentialsFromKeys(
    environment["AWS_ACCESS_KEY_ID"]?.trim(),
    environment["AWS_SECRET_ACCESS_KEY"]?.trim(),
    environment["AWS_SESSION_TOKEN"]?.trim(),
  );
  return keys && (() => Promise.resolve(keys));
}

const NAMED_SOURCES = new Map([
  ["Environment", environmentCredentials],
  ["EcsContainer", containerRoleSource],
  ["Ec2InstanceMetadata", instanceRoleSource],
]);

/**
 * Returns the credential source of a profile, or undefined if the profile configures none.
 * @param users the chain of profiles that led here through `source_profile`
 * @throws CredentialsError if the profile does not exist, or its settings cannot work
 */
export function profileSource(
  name: string,
  search: CredentialSearchContext,
  users: readonly string[] = [],
): CredentialSource | undefined {
  const { host, profiles } = search;
  const profile = profiles.byName.get(name);
  if (profile === undefined) throw unusable(name, `is not in ${profiles.filePaths}`);
  const keys = keysOf(name, profile);
  // A source profile that has keys supplies them directly. This check precedes the check for
  // cycles, so such a profile may name itself as its `source_profile`.
  if (keys !== undefined && users.length > 0) return keys;
  if (users.includes(name)) {
    throw unusable(name, `is its own source_profile: ${[...users, name].join(" → ")}`);
  }
  if (profile.has("role_arn")) return roleSource(profile, search, [...users, name]);
  if (keys !== undefined) return keys;
  const command = profile.get("credential_process");
  if (command !== undefined) return () => runCredentialProcess(command, name, host);
  if (!profile.has("sso_session") && !profile.has("sso_start_url")) return undefined;
  throw unusable(
    name,
    "uses single sign-on, which only the AWS command line can do. Use another profile with " +
      `credential_process = aws configure export-credentials --profile ${name}`,
  );
}

function keysOf(name: string, profile: Profile): CredentialSource | undefined {
  const id = profile.get("aws_access_key_id");
  const secret = profile.get("aws_secret_access_key");
  const keys = credentialsFromKeys(id, secret, profile.get("aws_session_token"));
  if (keys !== undefined) return () => Promise.resolve(keys);
  if (id === undefined && secret === undefined) return undefined;
  throw unusable(
    name,
    `has no ${id === undefined ? "aws_access_key_id" : "aws_secret_access_key"}`,
  );
}

/**
 * Returns the credential source for a profile that assumes a role.
 *
 * @param chain the names of the profiles that led here, ending with this one
 */
function roleSource(
  profile: Profile,
  search: CredentialSearchContext,
  chain: readonly string[],
): CredentialSource {
  const { host, region } = search;
  const name = chain.at(-1) ?? "";
  const role = {
    roleArn: profile.get("role_arn") ?? "",
    region,
    sessionName: profile.get("role_session_name"),
    externalId: profile.get("external_id"),
    durationSeconds: profile.get("duration_seconds"),
  };
  if (profile.has("mfa_serial")) throw unusable(name, "has mfa_serial, but a node has no codes");
  const tokenFile = profile.get("web_identity_token_file");
  if (tokenFile !== undefined) return () => assumeRoleWithToken(role, tokenFile, host);
  const other = profile.get("source_profile");
  const named = profile.get("credential_source");
  if ((other === undefined) === (named === undefined)) {
    const choices = "source_profile, credential_source and web_identity_token_file";
    throw unusable(name, `has a role_arn, which needs exactly one of ${choices}`);
  }
  const find = NAMED_SOURCES.get(named ?? "");
  if (named !== undefined && find === undefined) {
    const known = [...NAMED_SOURCES.keys()].join(", ");
    throw unusable(name, `has the credential_source "${named}"; known are ${known}`);
  }
  const source = other === undefined ? find?.(host) : profileSource(other, search, chain);
  if (source === undefined) {
    throw unusable(name, `takes credentials from "${other ?? named}", which has none`);
  }
  return async () => assumeRole(role, await source(), host);
}

function unusable(name: string, problem: string): CredentialsError {
  return new CredentialsError(`The AWS profile "${name}" ${problem}`);
}
