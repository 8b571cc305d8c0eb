import { expect, test, vi } from "vitest";
import type { Operation } from "#base/operation";
import { Secret } from "#base/secret";
import { Authorizer, type AuthorizerOptions } from "#security/auth/authorizer";
import { sealConsoleCookie } from "#security/auth/console-cookie";
import {
  type Authenticator,
  type Identity,
  NEVER_EXPIRES_MS,
  type RequestCredentials,
  type VerifiedIdentity,
} from "#security/auth/identity";
import { tokenAuthenticator } from "#security/auth/known-tokens";
import { UNIX_SOCKET_AUTHENTICATOR } from "#security/auth/local-socket";
import { type StoredToken, TOKEN_DOCUMENT_FORMAT } from "#security/auth/token-list";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { parseRate, ratePerSecond } from "#security/permissions/rate";
import { FAKE_CLOCK, FakeLogger } from "../../api/ingress/support.ts";

const SECRET = "stet_known";
const operation = {
  port: "admin",
  name: "kill",
  access: "change",
  subject: "invocations",
  text: "Kill",
} as const satisfies Operation;
const BOB: VerifiedIdentity = {
  name: "bob",
  proof: "token",
  roles: ["reader"],
  expiresAtMs: NEVER_EXPIRES_MS,
  secret: new Secret("slow"),
};
const connection = { port: "admin", localPort: 9_070, remoteAddress: "10.0.0.1" } as const;

function createAuthorizer(
  token: Partial<StoredToken> = {},
  options: Partial<AuthorizerOptions> = {},
) {
  const lines: string[] = [];
  const logger = Object.assign(new FakeLogger(), { info: (line: string) => lines.push(line) });
  const stored = { name: "ada", roles: ["admin"] as const, hash: "", createdAtMs: 0, ...token };
  const find = (secret: string) => (secret === SECRET ? stored : undefined);
  const slow: Authenticator = {
    identify: ({ headers }) =>
      headers.authorization === "slow" ? Promise.resolve(BOB) : undefined,
  };
  const authenticators = [slow, tokenAuthenticator({ find })];
  const authorizer = new Authorizer({
    isProtected: () => true,
    authenticators,
    logger,
    clock: FAKE_CLOCK,
    ...options,
  });
  return { authorizer, lines };
}

const withSecret = { headers: { authorization: `Bearer ${SECRET}` }, connection };

test("clients that are refused again and again do not fill the log", () => {
  const { authorizer, lines } = createAuthorizer({ roles: ["reader"] });
  for (let requests = 0; requests < 100; requests++) {
    expect(() => authorizer.admit(operation, { headers: {}, connection })).toThrow("needs a token");
    expect(() => authorizer.admit(operation, withSecret)).toThrow("needs the role");
  }

  expect(lines).toEqual(["Refused a request without a valid token", "Refused a request"]);
});

test("who is known at once is let in at once, and others when they are known", async () => {
  const { authorizer } = createAuthorizer();
  expect(authorizer.admit(operation, withSecret)).toMatchObject({ name: "ada" });
  const asked = authorizer.admit(operation, { headers: { authorization: "slow" }, connection });
  await expect(asked).rejects.toThrow('"bob" has reader');
});

test("each role of a token counts", () => {
  const { authorizer } = createAuthorizer({ roles: ["reader", "operator"] });
  expect(authorizer.admit(operation, withSecret)).toMatchObject({ name: "ada" });
});

test("a token with limits gets only what keeps to them", () => {
  const { authorizer } = createAuthorizer({ limits: { services: ["Shop*"], scopes: ["eu"] } });
  expect(() => authorizer.admit(operation, withSecret)).toThrow(
    '"Kill" needs a token without limits; "ada" is limited to service Shop*, scope eu',
  );
  const { limits } = authorizer.admit({ ...operation, keepsLimits: true }, withSecret) as Identity;
  expect(limits?.services).toEqual(["Shop*"]);
});

test("tokens of the first documents have one role", () => {
  const stored = { name: "ada", role: "admin", hash: "00", createdAtMs: 1 };
  const document = Buffer.from(JSON.stringify({ version: 1, tokens: [stored] }));
  const [token] = TOKEN_DOCUMENT_FORMAT.decode(document);
  expect(token).toEqual({ name: "ada", roles: ["admin"], hash: "00", createdAtMs: 1 });
  const written = TOKEN_DOCUMENT_FORMAT.encode(TOKEN_DOCUMENT_FORMAT.decode(document));
  expect(TOKEN_DOCUMENT_FORMAT.decode(written)).toEqual([token]);
});

test("the token of a browser counts behind a proxy that adds one of its own", async () => {
  const { authorizer, lines } = createAuthorizer();
  const { value, key } = sealConsoleCookie(SECRET, "443");
  const cookie = `stet-token-443=${value}`;
  const headers = { authorization: "Bearer of-the-proxy", cookie, "stet-console": key };
  await authorizer.admit(operation, { headers, connection });

  expect(lines).toEqual(["Authorized a write request"]);
});

/** A gate whose port takes two requests a second, and a clock that stands still. */
function createRatedAuthorizer(
  token: Partial<StoredToken>,
  options: Partial<AuthorizerOptions> = {},
) {
  const clock = { timeMs: 0, nowMs: () => 0, monotonicMs: () => clock.timeMs };
  const rates = { usual: ratePerSecond(2), onLimited: () => undefined };
  const { authorizer } = createAuthorizer(token, { clock, rates, ...options });
  const countAdmitted = async (asked: Operation, credentials: RequestCredentials = withSecret) => {
    const tries = Array.from({ length: 10 }, async () => authorizer.admit(asked, credentials));
    return (await Promise.allSettled(tries)).filter(({ status }) => status === "fulfilled").length;
  };
  return { authorizer, clock, countAdmitted };
}

test("the rate of a token replaces that of the port, which holds for others", async () => {
  const { authorizer, clock, countAdmitted } = createRatedAuthorizer({ rate: parseRate("4/m") });
  const read = { ...operation, access: "read" } as const;

  expect(await countAdmitted(read)).toBe(4);
  expect(() => authorizer.admit(read, withSecret)).toThrow(
    "over its rate of 4/m; try again in 15 s",
  );
  expect(await countAdmitted(read, { headers: { authorization: "slow" }, connection })).toBe(2);
  clock.timeMs += 30_000;
  expect(await countAdmitted(read)).toBe(2);
});

test("no rate applies to probes, handlers that dial in, and the socket", async () => {
  const { countAdmitted } = createRatedAuthorizer({});
  const socket = { port: "admin", localPort: undefined, remoteAddress: undefined } as const;
  const local = createRatedAuthorizer({}, { authenticators: [UNIX_SOCKET_AUTHENTICATOR] });

  expect([
    await countAdmitted(INGRESS_OPERATIONS.health),
    await countAdmitted(INGRESS_OPERATIONS.serve),
    await local.countAdmitted(operation, { headers: {}, connection: socket }),
    await countAdmitted(INGRESS_OPERATIONS.call),
  ]).toEqual([10, 10, 10, 2]);
});

test.each(["100", "0/s", "1.5/s", "-1/s", "1/d", "10000000/s", "1/s "])("%j is no rate", (text) => {
  expect(parseRate(text)).toBeUndefined();
});

test("the users of a backend share its rate, and namesakes at two issuers share none", () => {
  const [rate, onRefused] = [ratePerSecond(1), vi.fn()];
  let client = {};
  const identify = () => ({ ...BOB, roles: ["admin"] as const, ...client });
  const { authorizer, lines } = createAuthorizer({}, { authenticators: [{ identify }], onRefused });
  const admit = (next: object) => {
    client = next;
    return authorizer.admit(operation, withSecret);
  };
  const signer = { name: "shop", proof: "token", rate };
  for (const each of [{ issuer: "a", rate }, { issuer: "b", rate }, { signer }]) void admit(each);

  expect(() => admit({ name: "eve", signer })).toThrow('"shop" is over its rate');
  expect(onRefused.mock.calls).toMatchObject([
    [{ code: "RATE_LIMITED", identity: { name: "eve" } }],
  ]);
  expect(lines.slice(2)).toEqual([
    "Authorized a write request",
    "Refused a request over the client's rate limit",
  ]);
});
