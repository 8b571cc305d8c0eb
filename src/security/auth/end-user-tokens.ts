/** The signed tokens that backends get for their tenants and users. The cluster stores none. */
import { Secret } from "#base/secret";
import { ServerError } from "#core/errors/index";
import { parseRate } from "#security/permissions/rate";
import { type EndUserGrant, SIGNED_TOKEN_PREFIX, type SignedGrant } from "#security/signing/grant";
import type { SigningKeys } from "#security/signing/signing-keys";
import type { Authenticator, VerifiedIdentity } from "./identity.ts";
import { bearerIn } from "./known-tokens.ts";
import type { TokenRegistry } from "./token-registry.ts";

export function endUserAuthenticator(
  keys: Pick<SigningKeys, "verify">,
  tokens: Pick<TokenRegistry, "findByFingerprint">,
): Authenticator {
  const identityOf = (grant: SignedGrant, token: string): VerifiedIdentity | undefined => {
    if (grant.kind !== "end-user") return undefined;
    const signer = grant.signer === undefined ? undefined : tokens.findByFingerprint(grant.signer);
    if (grant.signer !== undefined && signer === undefined) {
      const text = "The token has been revoked, together with the token that asked for it";
      throw new ServerError("SIGNED_TOKEN_INVALID", text);
    }
    const { user, limits, rate, expiresAtMs } = grant;
    return {
      name: nameOf(grant),
      proof: "signed",
      roles: ["end-user"],
      user,
      limits,
      expiresAtMs,
      rate: rate === undefined ? undefined : parseRate(rate),
      signer: signer && { name: signer.name, proof: "token", rate: signer.rate },
      secret: new Secret(token),
    };
  };
  return {
    identify({ headers }) {
      const token = bearerIn(headers);
      if (!token?.startsWith(SIGNED_TOKEN_PREFIX)) return undefined;
      try {
        const grant = keys.verify(token);
        if (grant instanceof Promise) return grant.then((known) => identityOf(known, token));
        return identityOf(grant, token);
      } catch (error) {
        return Promise.reject(error);
      }
    },
  };
}

/** Returns a name such as `@acme/ada`, for logs and rates. No stored token has a slash in its. */
function nameOf({ limits, user = "" }: EndUserGrant): string {
  return `@${limits.scopes?.[0] ?? ""}/${user}`;
}
