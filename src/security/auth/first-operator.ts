import { isLocalClient } from "#platform/listener/connection-info";
import { type Authenticator, NEVER_EXPIRES_MS } from "./identity.ts";
import type { TokenRegistry } from "./token-registry.ts";

/**
 * Admits requests from this machine while there are no tokens, so that an operator can create the
 * first token.
 */
export function bootstrapAuthenticator(tokens: Pick<TokenRegistry, "isProtected">): Authenticator {
  return {
    identify: ({ connection }) =>
      tokens.isProtected || !isLocalClient(connection)
        ? undefined
        : { name: "this machine", proof: "open", roles: ["admin"], expiresAtMs: NEVER_EXPIRES_MS },
  };
}
