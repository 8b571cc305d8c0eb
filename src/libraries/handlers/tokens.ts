/** Gets tokens for end users. An application's backend does that, outside of any handler. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { printDuration, refuseUnknown } from "./checks.ts";

export interface TokenOptions {
  /** The URL of the ingress, such as `http://localhost:8080`. */
  readonly url: string;
  /** The backend's own token, of the role `caller`. Revoking it ends all that it has created. */
  readonly token: string;
  /** The scope in which the new token is valid. */
  readonly tenant?: string;
  /** Limits it to the objects and streams with keys like `users/NAME` and `users/NAME/7`. */
  readonly user?: string;
  /** Patterns of the services that it may call. */
  readonly services?: readonly string[];
  /** Patterns of the keys that it may reach. */
  readonly keys?: readonly string[];
  /** A rate of requests, such as `"600/m"`. */
  readonly rate?: string;
  /** The default is an hour, and the maximum a day. */
  readonly expiresIn?: Duration;
}

export interface EndUserToken {
  readonly token: string;
  readonly expiresAt: string;
}

/** Stet has refused to create a token, or has not answered. */
export class TokenError extends Error {
  override name = "TokenError";
  /** The HTTP status. It is 0 without a response. */
  readonly status: number;

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

const TIMEOUT_MS = 10_000;

/**
 * Returns a token of the role `end-user`, for a page or an MCP client. Stet stores nothing for it.
 *
 * @throws TokenError, or a TypeError for a wrong option
 */
export async function createToken(options: TokenOptions): Promise<EndUserToken> {
  const { url, token, tenant, user, services, keys, rate, expiresIn } = options;
  refuseUnknown(
    options,
    "createToken",
    "url, token, tenant, user, services, keys, rate, expiresIn",
  );
  // JSON would drop such a limit, so a failed lookup of the user would give a token for all users.
  for (const [name, value] of Object.entries({ ...options, url, token })) {
    if ((value ?? "") === "") throw new TypeError(`createToken has no value for ${name}`);
  }
  // The error of `fetch` for a wrong header would quote the token.
  if (!/^[!-~]+$/.test(token)) throw new TypeError("The token has a space or a line break");
  const limits = { scope: tenant, user, services, keys, rate };
  const response = await fetch(new URL(`${url.replace(/\/+$/, "")}/stet.tokens`), {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ ...limits, expires_in: printDuration(expiresIn, "expiresIn") }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch((cause: unknown) => {
    throw new TokenError(0, `Stet cannot be reached at ${url}`, { cause });
  });
  const answer: Record<string, unknown> = Object(await response.json().catch(() => undefined));
  const { token: created, expires_at: expiresAt, message } = answer;
  if (response.ok && typeof created === "string" && typeof expiresAt === "string") {
    return { token: created, expiresAt };
  }
  const unknown = `${url} has answered ${response.status} without a token. Is it Stet's ingress?`;
  throw new TokenError(response.status, typeof message === "string" ? message : unknown);
}
