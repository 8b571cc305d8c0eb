import { createHash, randomBytes } from "node:crypto";
import { z } from "zod";
import { ServerError } from "#core/errors/index";
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";
import type { Rate } from "#security/permissions/rate";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";

/** A token as the cluster stores it, without its secret. */
export interface StoredToken {
  /** The name that identifies the token's owner in logs. */
  readonly name: string;
  readonly roles: readonly Role[];
  readonly limits?: TokenRestrictions | undefined;
  readonly rate?: Rate | undefined;
  /** SHA-256 of the secret, in hexadecimal. */
  readonly hash: string;
  readonly createdAtMs: number;
  /** Omitted if the token never expires. */
  readonly expiresAtMs?: number | undefined;
}

/** All tokens of the cluster. The admin API is open while the list is empty. */
export type TokenList = readonly StoredToken[];

export const TOKENS_MAX = 1_000;
export const TOKENS_BYTES_MAX = 1024 * 1024;
const SECRET_BYTES = 32;
/** The prefix of every token's secret, which lets people and secret scanners recognize a token. */
export const TOKEN_PREFIX = "stet_";
/** Matches the secret of a sign-in session anywhere in a header. */
export const SESSION_SECRET_PATTERN = /\bstet_session_[\w-]+/;

const role = z.enum(ROLE_NAMES);
const patterns = z.array(z.string()).optional();
const tokenSchema = z.looseObject({
  name: z.string(),
  roles: z.array(role),
  limits: z.object({ services: patterns, scopes: patterns, keys: patterns }).optional(),
  rate: z.object({ count: z.number(), periodMs: z.number() }).optional(),
  hash: z.string(),
  createdAtMs: z.number(),
  expiresAtMs: z.number().optional(),
});
/** The first stored form of a token, which had a single role. */
const firstTokenSchema = tokenSchema
  .omit({ roles: true })
  .extend({ role })
  .transform(({ role, ...token }) => ({ ...token, roles: [role] }));
const documentSchema = z.object({
  version: z.literal(1),
  tokens: z.array(z.union([tokenSchema, firstTokenSchema])),
});

/** The format of the token document in the metadata store. */
export const TOKEN_DOCUMENT_FORMAT = {
  name: "access/tokens" as const,
  empty: [] as TokenList,
  bytesMax: TOKENS_BYTES_MAX,
  encode: (tokens: TokenList): Uint8Array => Buffer.from(JSON.stringify({ version: 1, tokens })),
  decode: (contents: Uint8Array): TokenList =>
    documentSchema.parse(JSON.parse(Buffer.from(contents).toString())).tokens,
};

/**
 * Creates a random secret.
 *
 * @param kind a label that follows the prefix
 */
export function createSecret(kind = ""): string {
  return TOKEN_PREFIX + kind + randomBytes(SECRET_BYTES).toString("base64url");
}

export function hashSecret(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}

/** Returns a short name that no later token has, and that reveals nothing about the secret. */
export function fingerprintOf({ hash }: StoredToken): string {
  return hash.slice(0, 16);
}

/**
 * Adds a token, and drops those that have expired. The first token must be an admin's, so that it
 * can create the other tokens.
 *
 * @throws ServerError `TOKEN_EXISTS`, `TOKEN_NEEDED`, `TOKENS_FULL`
 */
export function addToken(all: TokenList, token: StoredToken): TokenList {
  const tokens = all.filter(({ expiresAtMs = Infinity }) => token.createdAtMs < expiresAtMs);
  if (tokens.some(({ name }) => name === token.name)) {
    throw new ServerError("TOKEN_EXISTS", `There is a token called "${token.name}" already`);
  }
  if (!hasAdmin([...tokens, token])) {
    const text =
      "The first token needs the role admin, no limits and no end: it creates the others";
    throw new ServerError("TOKEN_NEEDED", text);
  }
  if (tokens.length >= TOKENS_MAX) {
    const advice = "For logins, get signed tokens from POST /stet.tokens of the ingress";
    throw new ServerError("TOKENS_FULL", `There are ${TOKENS_MAX} tokens already. ${advice}`);
  }
  return [...tokens, token];
}

/**
 * Revokes a token.
 *
 * @param opens allows revoking the last admin token, which removes all tokens and opens the admin
 *   API again
 * @throws ServerError `NOT_FOUND`, `TOKEN_NEEDED`
 */
export function removeToken(tokens: TokenList, name: string, opens: boolean): TokenList {
  const rest = tokens.filter((token) => token.name !== name);
  if (rest.length === tokens.length) {
    throw new ServerError("NOT_FOUND", `There is no token called "${name}"`);
  }
  if (hasAdmin(rest)) return rest;
  if (opens) return [];
  const text =
    `"${name}" is the last token with the role admin, without limits and an end. To remove all ` +
    'tokens, and open the admin API to everyone again, use "--open"';
  throw new ServerError("TOKEN_NEEDED", text);
}

/**
 * Whether there is an admin token without restrictions or expiry. An expiring token could leave the
 * cluster without an admin, and a restricted token cannot create tokens.
 */
function hasAdmin(tokens: TokenList): boolean {
  return tokens.some(
    ({ roles, limits, expiresAtMs }) =>
      roles.includes("admin") && limits === undefined && expiresAtMs === undefined,
  );
}
