import { isFromHere } from "#platform/listener/connection-facts";
import { type Authenticator, NEVER_MS } from "./identity.ts";
import type { TokenRegistry } from "./token-registry.ts";

/** Lets this machine in as long as there are no tokens: somebody has to create the first one. */
export function firstOperator(tokens: Pick<TokenRegistry, "isProtected">): Authenticator {
  return {
    identify: ({ connection }) =>
      tokens.isProtected || !isFromHere(connection)
        ? undefined
        : { name: "this machine", proof: "open", roles: ["admin"], expiresAtMs: NEVER_MS },
  };
}
