import { decodeJwt } from "jose";
import type { Clock } from "#base/clock";
import { Secret } from "#base/secret";
import { ServerError } from "#core/errors/index";
import type { Authenticator, VerifiedIdentity } from "#security/auth/identity";
import { type AudienceSettings, isForAudience, isFromIssuer } from "./audience.ts";
import { truncateUntrustedText } from "./claims.ts";
import type { IdentityProvider } from "./identity-provider.ts";
import { claimsGiveAnyRole, personOf } from "./person.ts";
import type { ProviderSettings } from "./provider-settings.ts";

/** The cached result of verifying a token, with the provider's keys at that time. */
interface Verified {
  readonly identity: VerifiedIdentity;
  readonly provider: IdentityProvider;
  readonly keys: object | undefined;
}

/** The most verified tokens to cache. Each entry takes as much memory as its token. */
const VERIFIED_MAX = 5_000;
const KEPT_LENGTH_MAX = 8_192;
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
): Authenticator {
  /**
   * Caches verified tokens. The key is the whole header rather than a hash, since hashing on every
   * handler call is too slow.
   */
  const verified = new Map<string, Verified>();

  const verify = async (
    token: string,
    key: string,
    audience: AudienceSettings | undefined,
  ): Promise<VerifiedIdentity> => {
    const provider = findProvider(providers, token, audience);
    const claims = await provider.verify(token, audience);
    const person = personOf(claims, provider.settings);
    const expiresAtMs = Math.floor(Number(claims.exp) * 1_000);
    const secret = new Secret(token);
    const identity: VerifiedIdentity = { ...person, proof: "provider", expiresAtMs, secret };
    if (key.length > KEPT_LENGTH_MAX) return identity;
    if (verified.size >= VERIFIED_MAX) verified.delete(verified.keys().next().value ?? "");
    verified.set(key, { identity, provider, keys: provider.presentKeys() });
    return identity;
  };

  return {
    identify({ headers: { authorization: header = "" }, audiences }) {
      // No header has a line break, so a token that was verified for other audiences is not found.
      const key = audiences === undefined ? header : `${header}\n${audiences}`;
      const known = verified.get(key);
      if (known !== undefined) {
        const { identity, provider, keys } = known;
        if (keys === provider.presentKeys() && clock.nowMs() < identity.expiresAtMs)
          return identity;
        verified.delete(key);
      }
      const token = JWT.exec(header)?.[1];
      return token === undefined ? undefined : verify(token, key, audiences && { audiences });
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

/**
 * Finds the provider of a token. Several providers may share an issuer, for example one for users
 * and one for programs.
 */
function findProvider(
  providers: readonly IdentityProvider[],
  token: string,
  audience: AudienceSettings | undefined,
): IdentityProvider {
  const claims = claimsOf(token);
  const named = providers.filter(({ settings }) => isFromIssuer(claims, settings.issuer));
  const meant = named.filter(({ settings }) => isForAudience(claims, audience ?? settings));
  const found =
    meant.find(({ settings }) => claimsGiveAnyRole(claims, settings)) ?? meant[0] ?? named[0];
  if (found !== undefined) return found;
  const known = providers.map(({ settings }) => settings.issuer).join(" and ");
  const issuer =
    typeof claims.iss === "string"
      ? truncateUntrustedText(claims.iss, ISSUER_LENGTH_MAX)
      : "nobody";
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
