import { decodeJwt } from "jose";
import type { Clock } from "#base/clock";
import { Secret } from "#base/secret";
import { ServerError } from "#core/errors/index";
import type { Authenticator, RequestCredentials, VerifiedIdentity } from "#security/auth/identity";
import {
  type AudienceSettings,
  isForAudience,
  isFromIssuer,
  wrongAudienceError,
} from "./audience.ts";
import { type OidcClaims, truncateUntrustedText } from "./claims.ts";
import { GOOGLE_TOKEN, type GoogleTokens } from "./google-tokens.ts";
import type { IdentityProvider } from "./identity-provider.ts";
import { claimsGiveAnyRole, personOf } from "./person.ts";
import type { ProviderSettings } from "./provider-settings.ts";

/** The cached result of verifying a token, with the provider's keys at that time. */
interface Verified {
  readonly identity: VerifiedIdentity;
  readonly provider: IdentityProvider;
  readonly keys: object | undefined;
  readonly keptUntilMs: number;
}

/** The addresses of the MCP route, or undefined for a request to any other route. */
type McpAddresses = RequestCredentials["audiences"];

/** The most verified tokens to cache. Each entry takes as much memory as its token. */
const VERIFIED_MAX = 5_000;
const KEPT_LENGTH_MAX = 8_192;
/** Google can revoke an access token, so the node asks again after this time. */
const GOOGLE_KEPT_MS = 5 * 60_000;
const ISSUER_LENGTH_MAX = 200;
const JWT = /^Bearer +([\w-]+\.[\w-]+\.[\w-]+) *$/i;

/**
 * Authenticates callers by the tokens (JWT) of identity providers. A token is verified once, and
 * cached until it expires or the provider changes its keys.
 *
 * This authenticator must come last, since it refuses unknown tokens with a reason instead of
 * passing them on.
 */
export function providerTokenAuthenticator(
  providers: readonly IdentityProvider[],
  clock: Clock,
  google: GoogleTokens,
): Authenticator {
  /**
   * Caches verified tokens. The key is the whole header rather than a hash, since hashing on every
   * handler call is too slow.
   */
  const verified = new Map<string, Verified>();

  // A section for MCP clients comes first, so that a person who is also an operator gets its role.
  const forMcp = providers.toSorted((a, b) => Number(!a.settings.mcp) - Number(!b.settings.mcp));
  const ofGoogle = providers.filter(({ settings }) => settings.mcp?.tokenInfoUrl !== undefined);

  const accept = (
    [token, key]: readonly [string, string],
    provider: IdentityProvider,
    claims: OidcClaims,
    keptMs = Number.POSITIVE_INFINITY,
  ): VerifiedIdentity => {
    const identity: VerifiedIdentity = {
      ...personOf(claims, provider.settings),
      proof: "provider",
      issuer: provider.settings.issuer,
      secret: new Secret(token),
      expiresAtMs: Math.floor(Number(claims["exp"]) * 1_000),
    };
    if (key.length > KEPT_LENGTH_MAX) return identity;
    if (verified.size >= VERIFIED_MAX) verified.delete(verified.keys().next().value ?? "");
    const keptUntilMs = Math.min(identity.expiresAtMs, clock.nowMs() + keptMs);
    verified.set(key, { identity, provider, keys: provider.presentKeys(), keptUntilMs });
    return identity;
  };

  const verify = async (token: string, key: string, addresses: McpAddresses) => {
    const provider = findProvider(addresses ? forMcp : providers, claimsOf(token), addresses);
    const claims = await provider.verify(token, audienceOf(provider, addresses));
    return accept([token, key], provider, claims);
  };

  const askGoogle = async (token: string, key: string, first: IdentityProvider) => {
    const claims = await google.claimsOf(token, first);
    const provider = findProvider(ofGoogle, claims, []);
    const audience = audienceOf(provider, []);
    if (isForAudience(claims, audience))
      return accept([token, key], provider, claims, GOOGLE_KEPT_MS);
    throw wrongAudienceError(claims, audience, provider.settings.title);
  };

  return {
    identify({ headers: { authorization: header = "" }, audiences }) {
      // No header has a line break, so a token that was verified for other audiences is not found.
      const key = audiences === undefined ? header : `${header}\n${audiences}`;
      const known = verified.get(key);
      if (known !== undefined) {
        const { identity, provider, keys, keptUntilMs } = known;
        if (keys === provider.presentKeys() && clock.nowMs() < keptUntilMs) return identity;
        verified.delete(key);
      }
      const opaque = audiences && GOOGLE_TOKEN.exec(header)?.[1];
      if (opaque !== undefined && ofGoogle[0]) return askGoogle(opaque, key, ofGoogle[0]);
      const token = JWT.exec(header)?.[1];
      return token === undefined ? undefined : verify(token, key, audiences);
    },
  };
}

/**
 * Finds a provider's token for this cluster in an `authorization` header, if it would give a role
 * here, so that it can be kept from handlers. Signature and expiry are not checked: calls must not
 * wait for a provider, and removing a forged token does no harm.
 */
export function findProviderToken(
  providers: readonly ProviderSettings[],
  authorization: string,
): string | undefined {
  const token = JWT.exec(authorization)?.[1];
  if (token === undefined) return undefined;
  let claims: ReturnType<typeof decodeJwt>;
  try {
    claims = decodeJwt(token);
  } catch {
    return undefined;
  }
  const isOwn = providers.some(
    (settings) =>
      isFromIssuer(claims, settings.issuer) &&
      isForAudience(claims, settings) &&
      claimsGiveAnyRole(claims, settings),
  );
  return isOwn ? token : undefined;
}

function audienceOf({ settings }: IdentityProvider, addresses: McpAddresses): AudienceSettings {
  if (addresses === undefined) return settings;
  return {
    ...settings,
    audiences: [...new Set([...addresses, ...(settings.mcp?.audiences ?? [])])],
  };
}

/**
 * Finds the provider of a token. Several providers may share an issuer, for example one for users
 * and one for programs.
 */
function findProvider(
  providers: readonly IdentityProvider[],
  claims: OidcClaims,
  addresses: McpAddresses,
): IdentityProvider {
  const named = providers.filter(({ settings }) => isFromIssuer(claims, settings.issuer));
  const meant = named.filter((each) => isForAudience(claims, audienceOf(each, addresses)));
  const found =
    meant.find(({ settings }) => claimsGiveAnyRole(claims, settings)) ?? meant[0] ?? named[0];
  if (found !== undefined) return found;
  const known = providers.map(({ settings }) => settings.issuer).join(" and ");
  const { iss } = claims;
  const issuer = typeof iss === "string" ? truncateUntrustedText(iss, ISSUER_LENGTH_MAX) : "nobody";
  const text = `This token is from ${issuer} (claim iss); this node knows ${known}`;
  throw new ServerError("ISSUER_UNKNOWN", text);
}

function claimsOf(token: string): ReturnType<typeof decodeJwt> {
  try {
    return decodeJwt(token);
  } catch (cause) {
    throw new ServerError("TOKEN_INVALID", "This token cannot be read", { cause });
  }
}
