import { Secret } from "#base/secret";
import { type Authenticator, type Credentials, NEVER_MS, type Proven } from "./identity.ts";
import type { TokenRegistry } from "./token-registry.ts";

/** Where the console keeps its token: requests of pages for changes cannot set headers. */
export const TOKEN_COOKIE = "stet-token";

/** Knows who asks by the tokens of the cluster. */
export function knownTokens(tokens: Pick<TokenRegistry, "find">): Authenticator {
  return {
    // A proxy in front of the console may add a token of its own to that of the browser.
    identify: ({ headers }) => find(bearerIn(headers)) ?? find(keptIn(headers)),
  };

  function find(secret: string | undefined): Proven | undefined {
    if (secret === undefined) return undefined;
    const token = tokens.find(secret);
    if (token === undefined) return undefined;
    const { name, roles, limits, rate, expiresAtMs = NEVER_MS } = token;
    return { name, proof: "token", roles, limits, rate, expiresAtMs, secret: new Secret(secret) };
  }
}

function bearerIn({ authorization = "" }: Credentials["headers"]): string | undefined {
  return /^Bearer +(\S+) *$/i.exec(authorization)?.[1];
}

function keptIn({ cookie }: Credentials["headers"]): string | undefined {
  const cookies = cookie?.split(";").map((each) => each.trim().split("="));
  return cookies?.find(([name]) => name === TOKEN_COOKIE)?.[1];
}
