/** `POST /stet.tokens`, which gives a backend a short token for a tenant or one of its users. */
import { utf8Length } from "#base/utf8";
import { findScopeNameProblem } from "#core/model/index";
import type { AccessPatterns } from "#core/model/security/role-names";
import type { IngressResponse } from "#platform/listener/server-exchange";
import { parseDurationMember, parseJsonParameter } from "#runtime/streams/parameters";
import {
  IngressError,
  invalidArgument,
  methodNotAllowed,
  notFound,
} from "#runtime/submit/ingress-error";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { parseRate, RATE_SYNTAX_HELP } from "#security/permissions/rate";
import {
  describeRestrictionRefusal,
  describeRestrictions,
  narrowRestrictions,
} from "#security/permissions/token-restrictions";
import { END_USER_LIFETIME_MS, type EndUserGrant } from "#security/signing/grant";
import type { RouteEnvironment } from "./environment.ts";
import { type IngressRequest, readBoundedBody } from "./ingress-request.ts";
import { jsonResponse } from "./responses.ts";
import type { HttpRoute } from "./restate-routes.ts";

export const SIGN_USER_TOKEN_ROUTE: HttpRoute = {
  operation: INGRESS_OPERATIONS.sign_token,
  answer,
};

const EXAMPLE = {
  scope: "acme",
  user: "ada",
  services: ["Chat"],
  keys: ["users/ada/*"],
  rate: "600/m",
  expires_in: "15m",
};
const BODY_BYTES_MAX = 8 * 1024;
const USER_BYTES_MAX = 200;
/** The token contains its grant, and has to fit into a header. */
const GRANT_BYTES_MAX = 2_000;

async function answer(
  request: IngressRequest,
  { userTokens, limits, onOutside, clock }: RouteEnvironment,
): Promise<IngressResponse> {
  const { exchange, pass } = request;
  if (userTokens === undefined) throw notFound();
  if (exchange.method !== "POST") throw methodNotAllowed("POST");
  if (pass === undefined) {
    const text =
      "A token would keep nobody out, since this port is open. Set ingress.require-token";
    throw new IngressError("FEATURE_DISABLED", text);
  }
  if (!userTokens.isAllowed()) {
    const text = 'End users can get tokens after "stet cluster finish-upgrade"';
    throw new IngressError("UPGRADE_UNFINISHED", text);
  }
  const problem = `a request for a token has at most ${BODY_BYTES_MAX} bytes`;
  const { wanted, lastsMs, ...others } = readRequest(
    await readBoundedBody(exchange, BODY_BYTES_MAX, problem),
  );
  request.auditDetails = {
    ...(others.user !== undefined && { user: others.user }),
    limits: describeRestrictions(wanted),
    expires_in: `${lastsMs / 1_000}s`,
  };
  const narrowed = narrowRestrictions(limits, wanted);
  if (narrowed === undefined) {
    onOutside?.();
    throw new IngressError("ROLE_INSUFFICIENT", describeRestrictionRefusal(limits ?? {}));
  }
  if (others.user === undefined) requireSeparateCalls(narrowed);
  const { fingerprint: signer, expiresAtMs: endMs } = pass.identity;
  const expiresAtMs = Math.min(clock.nowMs() + lastsMs, endMs);
  if (expiresAtMs <= clock.nowMs()) {
    const text = "The token has expired, and so would anything that it signs. Get a new token";
    throw new IngressError("TOKEN_EXPIRED", text);
  }
  const grant: EndUserGrant = {
    kind: "end-user",
    limits: narrowed,
    ...others,
    signer,
    expiresAtMs,
  };
  if (utf8Length(JSON.stringify(grant)) > GRANT_BYTES_MAX) {
    throw invalidArgument(
      `the names in a token can have at most ${GRANT_BYTES_MAX} bytes together`,
    );
  }
  const token = userTokens.keys.sign(grant);
  if (token === undefined) {
    const text = "The cluster has not made its signing keys yet";
    throw new IngressError("KEYS_UNKNOWN", text, ["retry-after", "1"]);
  }
  const { headers, body } = jsonResponse({
    token,
    expires_at: new Date(expiresAtMs).toISOString(),
  });
  return { status: 201, headers: [...headers, "cache-control", "no-store"], body };
}

/** Tokens without a user have one identity, so only keys or a scope keep their calls apart. */
function requireSeparateCalls({ scopes, keys = [] }: AccessPatterns): void {
  const hasOwnKeys = keys.some(Boolean) && !keys.includes("*");
  if (scopes?.[0] !== "" || !hasOwnKeys || !keys.includes("")) return;
  throw invalidArgument(
    'give the token a "user". Without a user or a scope, all tokens with "" in "keys" would ' +
      "get each other's results from services without keys",
  );
}

function readRequest(body: Uint8Array) {
  const members = parseJsonParameter(body, EXAMPLE);
  if (typeof members === "string") throw invalidArgument(members);
  // A login that has lost its user's name must not get a token for the whole tenant.
  const lost = Object.keys(EXAMPLE).find((name) => isNull(body, name));
  if (lost !== undefined) throw invalidArgument(`"${lost}" is null. Give it a value, or omit it`);
  const { scope, user, rate, expires_in: expiresIn } = members;
  if (scope !== undefined && (typeof scope !== "string" || findScopeNameProblem(scope))) {
    throw invalidArgument('"scope" has 1 to 36 characters from a-z A-Z 0-9 _ . -');
  }
  if (user !== undefined && !isUserName(user)) {
    throw invalidArgument(
      `"user" is a text of 1 to ${USER_BYTES_MAX} bytes, without *, / and control ` +
        "characters, and not ., .. or __ds",
    );
  }
  if (rate !== undefined && (typeof rate !== "string" || parseRate(rate) === undefined)) {
    throw invalidArgument(`"rate" has to be ${RATE_SYNTAX_HELP}`);
  }
  const { usual, max } = END_USER_LIFETIME_MS;
  const lastsMs =
    expiresIn === undefined ? usual : parseDurationMember("expires_in", expiresIn, max);
  if (typeof lastsMs === "string") throw invalidArgument(lastsMs);
  const keys = readPatterns("keys", members["keys"]);
  const wanted: AccessPatterns = {
    // The empty pattern stands for what has no scope, and for services without keys.
    scopes: [scope ?? ""],
    services: readPatterns("services", members["services"]),
    keys: keys ?? (user === undefined ? undefined : keysOfUser(user)),
  };
  return { wanted, lastsMs, user, rate };
}

/** Users often choose their names. Without the prefix, the user `orders` would reach `orders/7`. */
function keysOfUser(user: string): readonly string[] {
  return [`users/${user}`, `users/${user}/*`, ""];
}

function isNull(body: Uint8Array, name: string): boolean {
  return body.length > 0 && JSON.parse(new TextDecoder().decode(body))?.[name] === null;
}

/**
 * With `*` or `/` in a name, one user's keys would include those of another. The other refused
 * names cannot be part of a stream's name.
 */
function isUserName(user: unknown): user is string {
  if (typeof user !== "string" || !user.isWellFormed()) return false;
  return /^(?!(\.\.?|__ds)$)[^*/\p{Cc}]+$/u.test(user) && utf8Length(user) <= USER_BYTES_MAX;
}

function readPatterns(name: string, given: unknown): readonly string[] | undefined {
  if (given === undefined) return undefined;
  const isList = Array.isArray(given) && given.every((each) => typeof each === "string");
  if (isList && given.length > 0) return given;
  throw invalidArgument(`"${name}" is a list of one or more patterns`);
}
