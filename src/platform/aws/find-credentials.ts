import type { CredentialDependencies } from "./aws-host.ts";
import {
  CredentialCache,
  type CredentialProvider,
  type CredentialSource,
  CredentialsError,
  credentialsFromKeys,
} from "./credentials.ts";
import { containerRoleSource, instanceRoleSource } from "./machine-roles.ts";
import {
  type CredentialSearchContext,
  environmentCredentials,
  profileSource,
} from "./profile-source.ts";
import { readProfiles } from "./profiles.ts";
import { assumeRoleWithToken } from "./sts.ts";

/** The settings of the configuration that concern AWS credentials. */
export interface CredentialSettings {
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  readonly sessionToken?: string | undefined;
  /** Name of a profile in the files of the AWS tools. */
  readonly profile: string | undefined;
  /** The region whose STS endpoint is used to assume roles. */
  readonly region: string;
}

const NONE =
  "There are no credentials for AWS. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a " +
  "profile with aws-profile, or give this container or instance a role";

/**
 * Selects the source of credentials, in this order: the configuration, the variables of the AWS
 * tools (unless the configuration names a profile), the profile, a web identity, the container, the
 * instance. The first source that is set up is used even if it fails later, since a node must not
 * change its identity because a service is down. Nothing is sent before the first `get`.
 * @throws CredentialsError if there is no source, or a profile cannot be used
 */
export function findCredentials(
  settings: CredentialSettings,
  host: CredentialDependencies,
): CredentialProvider {
  chooseSource(settings, host);
  // The call above only checks that a source exists. Choose again at each renewal, so that the
  // profile files are read again.
  return new CredentialCache(() => chooseSource(settings, host)(), host);
}

/** Returns the region from the environment variables, or else from the profile. */
export function findRegion(
  profile: string | undefined,
  host: CredentialDependencies,
): string | undefined {
  const { environment } = host;
  const name = profile || environment["AWS_PROFILE"] || "default";
  return (
    environment["AWS_REGION"] ||
    environment["AWS_DEFAULT_REGION"] ||
    readProfiles(host).byName.get(name)?.get("region")
  );
}

function chooseSource(
  settings: CredentialSettings,
  host: CredentialDependencies,
): CredentialSource {
  const configured = credentialsFromKeys(
    settings.accessKeyId,
    settings.secretAccessKey,
    settings.sessionToken,
  );
  if (configured !== undefined) return () => Promise.resolve(configured);
  const inherited = settings.profile ? undefined : environmentCredentials(host);
  if (inherited !== undefined) return inherited;
  const search = { host, profiles: readProfiles(host), region: settings.region };
  const name = settings.profile || host.environment["AWS_PROFILE"] || "default";
  const hasProfile = name !== "default" || search.profiles.byName.has(name);
  return (
    (hasProfile ? profileSource(name, search) : undefined) ??
    webIdentity(search) ??
    containerRoleSource(host) ??
    lastResort(host)
  );
}

function webIdentity({ host, region }: CredentialSearchContext): CredentialSource | undefined {
  const { environment } = host;
  const tokenFile = environment["AWS_WEB_IDENTITY_TOKEN_FILE"];
  if (!tokenFile) return undefined;
  const roleArn = environment["AWS_ROLE_ARN"];
  if (!roleArn) throw new CredentialsError("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  const role = { roleArn, region, sessionName: environment["AWS_ROLE_SESSION_NAME"] };
  return () => assumeRoleWithToken(role, tokenFile, host);
}

/**
 * Falls back to the EC2 instance role. This machine may not be an instance at all, and most users
 * who get here just lack their keys, so errors start with advice on setting keys.
 */
function lastResort(host: CredentialDependencies): CredentialSource {
  const source = instanceRoleSource(host);
  if (source === undefined) throw new CredentialsError(NONE);
  return () =>
    source().catch(({ message, isTemporary }: CredentialsError) => {
      throw new CredentialsError(`${NONE}. ${message}`, isTemporary);
    });
}
