import { ServerError } from "#core/errors/index";
import { type AccessRights, allRoles, rightsForNames } from "#security/permissions/grants";
import { claimValuesOf, describeClaim, type OidcClaims, quoteClaimValue } from "./claims.ts";
import type { ProviderSettings } from "./provider-settings.ts";

export interface Person extends AccessRights {
  readonly name: string;
}

type PersonSettings = Pick<
  ProviderSettings,
  "nameClaim" | "roleClaim" | "roles" | "requiredClaims" | "title"
> &
  Partial<Pick<ProviderSettings, "audiences" | "clientId">>;

const NAME_LENGTH_MAX = 200;
/** The most grants per person. Each grant is checked for each row that the person sees. */
const GRANTS_MAX = 100;
/** The claims in which providers name the client that requested a token. */
const CLIENT_CLAIMS = ["client_id", "azp", "appid", "cid"];
/**
 * The claim in which Zitadel lists a user's roles in the project of the OAuth client that requested
 * the token. Any client may request this cluster's audience, so these roles count only if the
 * client is trusted too.
 */
const ZITADEL_ROLES = "urn:zitadel:iam:org:project:roles";

/**
 * Returns the name and roles of the person that the claims describe.
 *
 * @throws ServerError `ROLE_MISSING`, or `TOKEN_INVALID` if the claims have no name
 */
export function personOf(claims: OidcClaims, settings: PersonSettings): Person {
  const { roleClaim, title } = settings;
  const name = nameOf(claims, settings);
  const refusal = (said: string) =>
    new ServerError("ROLE_MISSING", `${name} has no role here. ${title} says ${said}`);
  const unmet = findUnmet(claims, settings);
  if (unmet !== undefined) throw refusal(unmet);
  const rights = rightsForNames(settings.roles, trustedValues(claims, roleClaim, settings));
  const { length: count } = rights.grants ?? [];
  if (count > GRANTS_MAX) {
    const text = `${name} has ${count} roles with limits; a person can have ${GRANTS_MAX}`;
    throw new ServerError("ROLE_MISSING", `${text}. Give them one role with wider limits`);
  }
  if (allRoles(rights).length > 0) return { name, ...rights };
  if (isClaimOmitted(claims, roleClaim)) {
    throw refusal(
      `that it has left ${roleClaim} out of the token, as providers do when there are too many. ` +
        "Let it send only the groups that are assigned to this application, or assign roles of " +
        'the application and set role-claim = "roles"',
    );
  }
  const doubt = findDoubt(claims, roleClaim, settings);
  throw refusal(describeClaim(claims, roleClaim) + (doubt === undefined ? "" : `, but ${doubt}`));
}

/** Whether the claims give any role. */
export function claimsGiveAnyRole(claims: OidcClaims, settings: PersonSettings): boolean {
  if (findUnmet(claims, settings) !== undefined) return false;
  const values = trustedValues(claims, settings.roleClaim, settings);
  return allRoles(rightsForNames(settings.roles, values)).length > 0;
}

/**
 * Returns the name of the first needed claim (the role claim or a required claim) that has no
 * value, or undefined if all have values.
 */
export function findMissingClaim(claims: OidcClaims, settings: PersonSettings): string | undefined {
  const paths = [settings.roleClaim, ...Object.keys(settings.requiredClaims ?? {})];
  return paths.find((path) => claimValuesOf(claims, path).length === 0);
}

/**
 * Returns the caller's name: the configured claim, or else `sub`, which is unique, or else the
 * client id, which is all that some programs' tokens have.
 */
function nameOf(claims: OidcClaims, settings: PersonSettings): string {
  const paths = [...new Set([settings.nameClaim, "sub", ...CLIENT_CLAIMS])];
  const name = paths
    .flatMap((path) => trustedValues(claims, path, settings))
    .map((value) => value.replaceAll(/\p{C}/gu, ""))
    .find((value) => value !== "");
  if (name !== undefined) return name.slice(0, NAME_LENGTH_MAX);
  const text = `This token of ${settings.title} names nobody in ${paths.join(", ")}`;
  throw new ServerError("TOKEN_INVALID", `${text}. Set name-claim to a claim that it has`);
}

/** Describes the first claim that does not satisfy `required-claims`, if any. */
function findUnmet(claims: OidcClaims, settings: PersonSettings): string | undefined {
  for (const [path, allowed] of Object.entries(settings.requiredClaims ?? {})) {
    if (trustedValues(claims, path, settings).some((value) => allowed.includes(value))) continue;
    const doubt = findDoubt(claims, path, settings);
    const reason = doubt ?? `required-claims asks for ${allowed.map(quoteClaimValue).join(" or ")}`;
    return `${describeClaim(claims, path)}, but ${reason}`;
  }
  return undefined;
}

function trustedValues(
  claims: OidcClaims,
  path: string,
  settings: PersonSettings,
): readonly string[] {
  return findDoubt(claims, path, settings) === undefined ? claimValuesOf(claims, path) : [];
}

/** Returns the reason not to trust the values of a claim, or undefined if they are trusted. */
function findDoubt(claims: OidcClaims, path: string, settings: PersonSettings): string | undefined {
  // Distrust an unverified email address, since some providers let users enter any. Compare as
  // text, since some send "false" as a string.
  if (path === "email" && claimValuesOf(claims, "email_verified").includes("false")) {
    return "email_verified is false";
  }
  if (path !== ZITADEL_ROLES || isOfOwnClient(claims, settings)) return undefined;
  return (
    "these may be roles in another project. Set role-claim to " +
    "urn:zitadel:iam:org:project:<project id>:roles, or list your clients as client_id in " +
    "required-claims"
  );
}

/**
 * Whether the token was requested by a trusted OAuth client. That is so if `required-claims` checks
 * the client, if the settings name the token's client, or if they name all of its audiences.
 */
function isOfOwnClient(claims: OidcClaims, settings: PersonSettings): boolean {
  if (CLIENT_CLAIMS.some((name) => settings.requiredClaims?.[name] !== undefined)) return true;
  const { audiences = [], clientId } = settings;
  const isOwn = (name: string) => name === clientId || audiences.includes(name);
  const areOwn = (names: readonly string[]) => names.length > 0 && names.every(isOwn);
  return (
    areOwn(CLIENT_CLAIMS.flatMap((name) => claimValuesOf(claims, name))) ||
    areOwn(claimValuesOf(claims, "aud"))
  );
}

/**
 * Whether the provider omitted a claim from the token because it is too large. Entra ID does that
 * beyond 200 groups (OpenID Connect Core, section 5.6.2).
 */
export function isClaimOmitted(claims: OidcClaims, path: string): boolean {
  if (claimValuesOf(claims, path).length > 0) return false;
  const isElsewhere = claimValuesOf(claims, `_claim_names.${path}`).length > 0;
  return isElsewhere || (path === "groups" && claimValuesOf(claims, "hasgroups").includes("true"));
}
