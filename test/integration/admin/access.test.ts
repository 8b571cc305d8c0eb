import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { ALL_ROUTES, type QueryRunner } from "#api/admin/index";
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";
import { NEWEST_FORMAT } from "#core/records/formats";
import { mayUseOperation } from "#security/permissions/roles";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { type AdminHarness, startAdmin } from "./admin-harness.ts";

const TOKENS = "/stet/access/tokens";
const urlOf = ({ port }: AdminHarness): string => `http://127.0.0.1:${port}`;

let admin: AdminHarness;
const secrets = new Map<string, string>();
const spreadMetadata = vi.fn(async () => undefined);

beforeAll(async () => {
  let format = NEWEST_FORMAT;
  admin = await startAdmin({ format: () => format, spreadMetadata });
  await create({ name: "admin", roles: ["admin"] });
  for (const role of ROLE_NAMES) await create({ name: `the-${role}`, roles: [role] });
  await create({ name: "expired", roles: ["admin"], expires_in: "1s" });
  await create({ name: "revoked", roles: ["admin"] });
  await ask("DELETE", `${TOKENS}/revoked`, "admin");
  admin.clock.timeMs += 2_000;
  // The tests of an unfinished upgrade need an older format than the newest role does.
  format = 4;
});

afterAll(() => admin.close());

async function create(body: {
  name: string;
  roles: Role[];
  limits?: TokenRestrictions;
  expires_in?: string;
}): Promise<void> {
  const answer = await ask("POST", TOKENS, "admin", body);
  expect(answer.status).toBe(201);
  secrets.set(body.name, ((await answer.json()) as { token: string }).token);
}

function ask(method: string, path: string, token?: string, body?: object): Promise<Response> {
  const secret = secrets.get(token ?? "") ?? token;
  return fetch(`${urlOf(admin)}${path}`, {
    method,
    headers: {
      "content-type": "application/json",
      ...(secret === undefined ? {} : { authorization: `Bearer ${secret}` }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}

/** Statuses of every operation that asks for a token, by its name. */
async function refusalsFor(token?: string): Promise<Readonly<Record<string, number>>> {
  const statuses: Record<string, number> = {};
  for (const { method, path, operation } of ALL_ROUTES) {
    const { status, body } = await ask(method, path.replaceAll(/\{\w+\}/g, "x"), token);
    await body?.cancel();
    if (status === 401 || status === 403) statuses[operation.name] = status;
  }
  return statuses;
}

function expected(status: number, isRefused: (index: number) => boolean) {
  const refused = ALL_ROUTES.filter((_, index) => isRefused(index));
  return Object.fromEntries(refused.map(({ operation }) => [operation.name, status]));
}

const isOpen = (index: number): boolean => {
  const { access, subject } = ALL_ROUTES[index]?.operation ?? {};
  return access === "read" && subject === "server";
};

describe("every operation of the admin API", () => {
  test.each([undefined, "stet_wrong", "expired", "revoked"])(
    "is refused to the token %s",
    async (token) => {
      expect(await refusalsFor(token)).toEqual(expected(401, (index) => !isOpen(index)));
    },
  );

  test.each(ROLE_NAMES)("is there for a token of the role %s, if that may use it", async (role) => {
    const isRefused = (index: number): boolean => {
      const operation = ALL_ROUTES[index]?.operation;
      return operation !== undefined && !isOpen(index) && !mayUseOperation([role], operation);
    };
    expect(await refusalsFor(`the-${role}`)).toEqual(expected(403, isRefused));
  });
});

test("roles differ in what they see and change", () => {
  const allowed = (role: Role) =>
    ALL_ROUTES.filter(({ operation }) => mayUseOperation([role], operation)).map(
      ({ operation }) => operation.name,
    );
  expect(allowed("reader")).not.toContain("create_deployment");
  expect(allowed("deployer")).toEqual(
    expect.arrayContaining(["create_deployment", "put_schedule", "list_schedules"]),
  );
  expect(allowed("deployer")).not.toContain("kill_invocation");
  expect(allowed("deployer")).toContain("create_subscription");
  expect(
    allowed("deployer")
      .filter((name) => name.includes("kafka"))
      .sort(),
  ).toEqual(["get_kafka_cluster", "list_kafka_clusters"]);
  expect(allowed("operator")).toEqual(expect.arrayContaining(["query", "kill_invocation"]));
  expect(allowed("operator")).not.toContain("create_token");
  expect(allowed("admin")).toHaveLength(ALL_ROUTES.length);
});

test("tokens with limits get only what keeps to them", async () => {
  await create({ name: "limited", roles: ["admin"], limits: { services: ["Shop*"] } });
  const { tokens } = (await (await ask("GET", TOKENS, "admin")).json()) as { tokens: object[] };
  expect(tokens).toContainEqual(
    expect.objectContaining({ name: "limited", limits: { services: ["Shop*"] } }),
  );
  const isRefused = (index: number): boolean => {
    const { keepsLimits, name } = ALL_ROUTES[index]?.operation ?? {};
    // Budgets count the calls of all services, and an empty list would say that there are none.
    return !isOpen(index) && (keepsLimits !== true || name === "view_scope_budgets");
  };
  expect(await refusalsFor("limited")).toEqual(expected(403, isRefused));
});

test("a token that would be over at once is refused", async () => {
  const token = { name: "zero", roles: ["reader"], expires_in: "0s" };
  const answer = await ask("POST", TOKENS, "admin", token);

  expect(answer.status).toBe(400);
  expect(await answer.text()).toContain("leave it out for a token without an end");
});

test("the last token of an admin goes only with all others", async () => {
  const own = await startAdmin();
  const call = (method: string, path: string, secret?: string, body?: object) =>
    fetch(`${urlOf(own)}${path}`, {
      method,
      headers: { "content-type": "application/json", authorization: `Bearer ${secret}` },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  expect((await call("POST", TOKENS, "", { name: "ci", roles: ["deployer"] })).status).toBe(409);
  const first = await call("POST", TOKENS, "", { name: "ada", roles: ["admin"] });
  const { token } = (await first.json()) as { token: string };
  expect((await call("POST", TOKENS, token, { name: "ci", roles: ["deployer"] })).status).toBe(201);

  expect((await call("DELETE", `${TOKENS}/ada`, token)).status).toBe(409);
  expect((await call("DELETE", `${TOKENS}/ada?open=true`, token)).status).toBe(204);
  expect(await (await call("GET", TOKENS)).json()).toEqual({ tokens: [] });
  await own.close();
});

test("a browser signs in once, and shows its token from then on", async () => {
  const refused = await ask("POST", "/stet/access/session", undefined, { token: "stet_wrong" });
  expect(refused.status).toBe(401);
  const body = { token: ` ${secrets.get("the-reader")}\n` };
  const answer = await ask("POST", "/stet/access/session", undefined, body);
  const { key, ...token } = (await answer.json()) as { key: string };
  expect(token).toMatchObject({ name: "the-reader", roles: ["reader"] });
  const cookie = answer.headers.get("set-cookie") ?? "";
  expect(cookie).toContain("HttpOnly; SameSite=Strict");

  const headers = { cookie: `theme=dark; ${cookie.split(";")[0]}`, "stet-console": key };
  expect((await fetch(`${urlOf(admin)}/services`, { headers })).status).toBe(200);
  for (const wrong of [
    {},
    { cookie: headers.cookie },
    { "stet-console": key },
    { ...headers, cookie: headers.cookie.slice(0, -2) },
    { ...headers, cookie: "stet-token-80=" },
    { ...headers, "stet-console": "80.short" },
    { cookie: `stet-token=${secrets.get("the-reader")}` },
  ]) {
    expect((await fetch(`${urlOf(admin)}/services`, { headers: wrong })).status).toBe(401);
  }
});

test("an answer that is still sent ends with its token", async () => {
  const revoked = Promise.withResolvers<void>();
  async function* chunks() {
    yield Buffer.from("before");
    await revoked.promise;
    yield Buffer.from("after");
  }
  const introspection = {
    query: async () => ({ contentType: "text/plain", chunks: chunks() }),
  } as unknown as QueryRunner;
  const own = await startAdmin({ introspection });
  const call = (method: string, path: string, secret: string, body: object = {}) =>
    fetch(`${urlOf(own)}${path}`, {
      method,
      headers: { "content-type": "application/json", authorization: `Bearer ${secret}` },
      ...(method === "DELETE" ? {} : { body: JSON.stringify(body) }),
    });
  const createToken = async (name: string, secret: string): Promise<string> => {
    const answer = await call("POST", TOKENS, secret, { name, roles: ["admin"] });
    return ((await answer.json()) as { token: string }).token;
  };
  const first = await createToken("first", "");
  const answer = await call("POST", "/query", await createToken("second", first), {
    query: "SELECT 1",
  });
  const text = answer.text();
  expect((await call("DELETE", `${TOKENS}/second`, first)).status).toBe(204);
  revoked.resolve();

  await expect(text).rejects.toThrow("terminated");
  await own.close();
});

test("secrets are nowhere but with their owners", async () => {
  const document = await admin.documents.getLatest("access/tokens");
  const stored = Buffer.from(document?.contents ?? []).toString();
  expect(stored).toContain("the-operator");
  const listed = await (await ask("GET", TOKENS, "admin")).text();
  expect(listed).toContain("the-operator");
  for (const secret of secrets.values()) expect(`${stored}${listed}`).not.toContain(secret);
});

test.each([
  ["100/s", "UPGRADE_UNFINISHED"],
  ["100", "UNPROCESSABLE"],
])("during an upgrade, a token with the rate %s is refused with %s", async (rate, code) => {
  const body = { name: "rated", roles: ["caller"], limits: { rate } };
  const answer = await ask("POST", TOKENS, "admin", body);

  expect(answer.headers.get("stet-error")).toBe(code);
  expect(await (await ask("GET", TOKENS, "admin")).text()).not.toContain("rated");
});

test("during an upgrade, no token gets the role end-user", async () => {
  const answer = await ask("POST", TOKENS, "admin", { name: "kiosk", roles: ["end-user"] });

  expect(await answer.text()).toContain("finish-upgrade");
});

test("a change of tokens waits for the other nodes, and a look at them does not", async () => {
  spreadMetadata.mockClear();

  const { status } = await ask("GET", TOKENS, "admin");
  expect([status, spreadMetadata.mock.calls.length]).toEqual([200, 0]);
  await create({ name: "spread", roles: ["admin"] });

  expect(spreadMetadata).toHaveBeenCalledOnce();
});
