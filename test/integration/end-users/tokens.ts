/** Backends get tokens for their users, which reach their own calls and nothing else. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as clients from "@restatedev/restate-sdk-clients";
import { beforeAll, expect, test, vi } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { BUILT_IN_METHODS } from "#api/ingress/grpc/built-in-methods";
import { RESTATE_ROUTES } from "#api/ingress/http/restate-routes";
import { isPublicOperation } from "#base/operation";
import { EMPTY_MESSAGE, GRPC_WEB, grpcStatusOf } from "#fixtures/grpc-web-status";
import { STET } from "#fixtures/stet-process";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import { INGRESS_OPERATIONS, STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { commandsFor, withAddresses } from "../../product/examples/page-commands.ts";
import { gates, outside, received, type Shop } from "./shop.ts";

/** This is all that an end user may do. An operation that is not here has to be refused. */
const ALLOWED = [
  ...["attach", "call", "cancel", "find_objects", "health", "output"],
  ...["read_budgets", "read_stream", "status"],
];
const PERMISSION_DENIED = 7;
const CALL = "/restate/scope/acme/call";

export function testTokens(getShop: () => Shop): void {
  let shop: Shop;
  let backend: string;
  let [ada, bob, tenant] = ["", "", ""];
  const sign = (body: unknown, token = backend) => shop.post(token, "/stet.tokens", body);
  const login = async (body: object, token = backend): Promise<string> => {
    const { status, json } = await sign({ scope: "acme", ...body }, token);
    expect(status, JSON.stringify(json)).toBe(201);
    return json.token;
  };
  const statusOf = async (token: string, target: string, input?: unknown, headers = {}) =>
    (await shop.post(token, `${CALL}/${target}`, input, headers)).status;
  const createCaller = (name: string, limits: object) =>
    shop.cluster.createToken({ name, roles: ["caller"], limits });

  beforeAll(async () => {
    shop = getShop();
    backend = await createCaller("login", { scopes: ["acme", "beta"] });
    [ada, bob, tenant] = [
      await login({ user: "ada" }),
      await login({ user: "bob" }),
      await login({}),
    ];
  });

  test("each route and method is refused to an end user, unless it is listed", async () => {
    const { ingress, admin } = shop.cluster.node;
    const body = { name: "kiosk", roles: ["end-user"], limits: { scopes: ["acme"] } };
    const stored = await shop.cluster.createToken(body);
    const routes: readonly (readonly [name: string, method: string, path: string])[] = [
      ["call", "POST", "/Tools/none"],
      ["sign_token", "POST", "/stet.tokens"],
      ["find_objects", "GET", "/stet.objects/@acme/Notes"],
      ["read_budgets", "GET", "/stet.limits/@acme"],
      ["read_stream", "GET", "/stet.streams/@acme/none"],
      ["write_stream", "PUT", "/stet.streams/@acme/none"],
      ["delete_stream", "DELETE", "/stet.streams/@acme/none"],
      ...[...RESTATE_ROUTES].flatMap(([segment, found]) =>
        Object.entries("answer" in found ? { "": found } : found).map(
          ([mode, { operation }]) =>
            [operation.name, "GET", `/restate/${segment}/x/${mode}`] as const,
        ),
      ),
    ];
    const methods = [...BUILT_IN_METHODS].filter(([path]) => !path.endsWith("/Watch"));
    for (const token of [tenant, stored]) {
      const headers = shop.cluster.as(token);
      const [passed, refused] = [new Set<string>(), new Set<string>()];
      for (const [name, method, path] of routes) {
        const { status } = await fetch(ingress + path, { method, headers });
        (status === 403 ? refused : passed).add(name);
      }
      for (const [path, { operation }] of methods) {
        const init = { method: "POST", headers: { ...headers, "content-type": GRPC_WEB } };
        const answer = await fetch(ingress + path, { ...init, body: EMPTY_MESSAGE });
        ((await grpcStatusOf(answer)) === "7" ? refused : passed).add(operation.name);
      }
      const all = Object.values({ ...INGRESS_OPERATIONS, ...STREAM_OPERATIONS });
      const others = all.map(({ name }) => name).filter((name) => !ALLOWED.includes(name));
      expect([...passed].sort()).toEqual(ALLOWED);
      expect([...refused].sort()).toEqual(others.sort());

      for (const { operation, method, path } of ALL_ROUTES) {
        if (isPublicOperation(operation)) continue;
        const { status } = await fetch(admin + path.replaceAll(/\{\w+\}/g, "x"), {
          method,
          headers,
        });
        expect(status, `${method} ${path}`).toBe(token === stored ? 403 : 401);
      }
    }
  });

  test("the manual's commands give a token that works", async () => {
    const { node } = shop.cluster;
    const commands = commandsFor("test/integration/end-users/tokens.ts");
    const script = commands.map((command) => withAddresses(command, node)).join("\n");
    const env = { ...process.env, RESTATE_ADMIN_URL: node.admin, RESTATE_AUTH_TOKEN: shop.root };
    const stet = `stet() { node "${STET}" "$@"; }`;

    const { stdout } = await promisify(execFile)("sh", ["-ec", `${stet}\n${script}`], { env });

    expect(await statusOf(JSON.parse(stdout).token, "Notes/users%2Fada/put", "")).toBe(200);
  });

  test("a user calls public handlers of the tenant, and only their own objects", async () => {
    const put = (token: string, key: string) =>
      statusOf(token, `Notes/${encodeURIComponent(key)}/put`, `of ${key}`);

    expect([
      await put(ada, "users/ada"),
      await put(ada, "users/ada/1"),
      await put(tenant, "adam"),
    ]).toEqual([200, 200, 200]);
    for (const key of ["users/bob", "users/adam", "users/bob/ada", "ada", "ada/1", ""])
      expect(await put(ada, key), key).toBe(403);
    expect(await statusOf(ada, "Vault/open", {})).toBe(400);
    for (const path of ["/restate/scope/beta/call/Support/who", "/Tools/headers"]) {
      expect((await shop.post(ada, path)).status).toBe(403);
    }
  });

  test("a handler gets the user's name, which the user cannot choose, and not the token", async () => {
    const headersOf = async (token: string) =>
      (await shop.post(token, `${CALL}/Tools/headers`, undefined, { "stet-user": "root" })).json;

    const own = await headersOf(ada);

    expect(own["stet-user"]).toBe("ada");
    expect(JSON.stringify(own)).not.toContain("stet_signed");
    const target = { service: "Support", handler: "who", scope: "acme" };
    for (const [token, user] of [
      [ada, "ada"],
      [backend, "root"],
    ] as const) {
      const answer = await shop.grpc(token, "Call", { target });
      expect(JSON.stringify(answer)).toContain(`"${user}"`);
    }
    expect(await headersOf(tenant)).not.toHaveProperty("stet-user");
    const other = await headersOf(await login({ user: "zoë 100%@example.com" }));
    expect(other["stet-user"]).toBe("zo%C3%AB%20100%25@example.com");
  });

  test("a user chooses no priority and no limit key", async () => {
    const target = { service: "Support", handler: "who", scope: "acme" };

    expect(await statusOf(ada, "Support/who", undefined, { "stet-priority": "1" })).toBe(403);
    expect(await statusOf(ada, "Support/who", undefined, { "x-restate-limit-key": "b" })).toBe(403);
    expect(await statusOf(ada, "Support/who?limit-key=b")).toBe(403);
    const overGrpc = await shop.grpc(ada, "Call", { target, limit_key: "b" });
    expect(overGrpc).toMatchObject({ code: PERMISSION_DENIED });
    expect(await shop.grpc(ada, "Call", { target })).toHaveProperty("output");
  });

  test("users and backends with one idempotency key each get their own result", async () => {
    const echo = async (token: string, text: string) =>
      (await shop.post(token, `${CALL}/Support/echo`, text, { "idempotency-key": "k" })).json;
    const target = { service: "Support", handler: "echo", scope: "acme" };
    const named = { target: "idempotentInvocation", ...target, idempotencyKey: "k" };

    const first = [await echo(ada, "a"), await echo(bob, "b"), await echo(backend, "c")];

    expect(first).toEqual(["a", "b", "c"]);
    expect(await echo(await login({ user: "ada" }), "again")).toBe("a");
    expect((await shop.post(bob, "/restate/output", named)).json).toBe("b");
    const overGrpc = await shop.grpc(ada, "Output", {
      idempotent: { target, idempotency_key: "k" },
    });
    expect(overGrpc).toMatchObject({ output: { json: { stringValue: "a" } } });
  });

  test("an idempotency key finds and cancels only the delayed call of its owner", async () => {
    const other = await createCaller("of-beta", { scopes: ["beta"] });
    const delayed = "/restate/scope/acme/send/Support/hold?delay=1d";
    for (const token of [ada, backend])
      await shop.post(token, delayed, undefined, { "idempotency-key": "team-7" });
    const call = { service: "Support", handler: "hold", idempotencyKey: "team-7" };
    const ask = async (token: string, verb: string, scope = "acme") => {
      const body = { target: "idempotentInvocation", ...call, scope };
      return (await shop.post(token, `/restate/${verb}`, body)).status;
    };

    const ofOthers = [
      await ask(bob, "cancel"),
      await ask(other, "cancel"),
      await ask(backend, "cancel", "beta"),
    ];

    expect(ofOthers).toEqual([404, 403, 404]);
    for (const owner of [ada, backend]) {
      const answers = [
        await ask(owner, "status"),
        await ask(owner, "cancel"),
        await ask(owner, "status"),
      ];
      expect(answers).toEqual([200, 202, 404]);
    }
  });

  test("a user gets and cancels their own calls, and no other, whoever knows its id", async () => {
    const [own, ofBackend] = [
      await shop.send(ada, "Support/hold"),
      await shop.send(backend, "Support/hold"),
    ];
    await shop.send(ada, "Support/spread", "of ada");
    const child = await received("of ada");

    for (const [token, invocationId] of [
      [bob, own],
      [tenant, own],
      [ada, ofBackend],
      [ada, child],
    ] as const) {
      for (const verb of ["attach", "output", "status"]) {
        expect((await shop.get(token, `/restate/${verb}/${invocationId}`)).status).toBe(403);
      }
      const cancelled = await shop.grpc(token, "Cancel", { invocation_id: invocationId });
      expect(cancelled).toMatchObject({ code: PERMISSION_DENIED });
    }
    expect((await shop.get(ada, `/restate/output/${own}`)).status).toBe(470);
    expect(await shop.grpc(ada, "Cancel", { invocation_id: own })).toEqual({});
    expect((await shop.get(ada, `/restate/attach/${own}`)).status).toBe(409);
  });

  test("a user does not see why an attempt has failed", async () => {
    const invocationId = await shop.send(ada, "Support/spread", "failing");
    const failure = async () =>
      (await shop.grpc(ada, "Status", { invocation_id: invocationId }))["failure"];

    await expect
      .poll(failure, PATIENTLY)
      .toMatchObject({ message: "The latest attempt has failed" });
  });

  test("a user follows their workflow with Restate's client, also one that a backend has started", async () => {
    const { ingress: url } = shop.cluster.node;
    const [root, user] = [
      shop.root,
      await login({ user: "cy", keys: ["cy"], scope: undefined }, shop.root),
    ];
    const connect = (token: string) =>
      clients.connect({ url, headers: shop.cluster.as(token) as never });
    const approval = { name: "Approval" } as never;
    await shop.cluster.begin("cy", []);

    const client = (token: string) =>
      connect(token).workflowClient(approval, "cy") as unknown as {
        workflowOutput(): Promise<unknown>;
      };

    expect(await client(user).workflowOutput()).toMatchObject({ ready: false });
    const other = await login({ user: "dee", scope: undefined }, root);
    await expect(client(other).workflowOutput()).rejects.toMatchObject({ status: 403 });
    const shared = await shop.send(ada, "Order/users%2Fada/status");
    expect((await shop.get(ada, `/restate/attach/${shared}`)).json).toBe("open");
  });

  test("users do not join each other's singleton", async () => {
    gates.set("of ada", Promise.withResolvers());
    const first = await shop.send(ada, "Search/find", "of ada");
    await received("paused of ada");
    const again = await shop.send(ada, "Search/find", "again");

    expect((await shop.post(bob, `${CALL}/Search/find`, "of bob")).json).toBe("of bob");

    gates.get("of ada")?.resolve();
    for (const id of [first, again]) {
      expect((await shop.get(ada, `/restate/attach/${id}`)).json).toBe("of ada");
    }
  });

  test("the calls that a user's singleton sends itself stay that user's", async () => {
    gates.set("ada 2", Promise.withResolvers());
    await shop.send(ada, "Search/crawl", { name: "ada", page: 1 });
    await received("paused ada 2");

    await shop.send(bob, "Search/crawl", { name: "bob", page: 1 });

    await received("paused bob 3");
    gates.get("ada 2")?.resolve();
    await received("paused ada 3");
  });

  test("that also holds across the keys of objects, and after a call that ran alone", async () => {
    const [ofAda, ofBob] = ["Site/users%2Fada", "Site/users%2Fbob"];
    const held = ["byName ada 1", "byPage ada 1"];
    for (const name of held) gates.set(name, Promise.withResolvers());
    for (const handler of ["byName", "byPage"])
      await shop.send(ada, `${ofAda}/${handler}`, { name: "ada" });
    for (const name of held) await received(`paused ${name}`);

    const again = await shop.send(ada, `${ofAda}/byName`, { name: "ada", page: 7 });
    await shop.send(bob, `${ofBob}/byPage`, { name: "bob" });

    await received("paused byPage bob 2");
    for (const name of held) gates.get(name)?.resolve();
    await shop.get(ada, `/restate/attach/${again}`);
    expect(outside.has("paused byName ada 7")).toBe(false);
  });

  test("the reruns of two users' singletons do not join", async () => {
    const rerun = async (token: string, input: string): Promise<void> => {
      gates.set(input, Promise.withResolvers());
      const id = await shop.send(token, "Search/find", "first");
      await shop.get(token, `/restate/attach/${id}`);
      const url = `${shop.cluster.node.admin}/stet/invocations/${id}/rerun`;
      const { status } = await exchange("POST", url, { input }, shop.cluster.as(shop.root));
      expect(status).toBeLessThan(300);
    };

    await rerun(ada, "rerun of ada");
    await rerun(bob, "rerun of bob");

    for (const name of ["rerun of ada", "rerun of bob"]) await received(`paused ${name}`);
    for (const name of ["rerun of ada", "rerun of bob"]) gates.get(name)?.resolve();
  });

  test("nobody else can choose a key that belongs to a user", async () => {
    const withKey = (token: string, target: string, key: string, input?: unknown) =>
      shop.post(token, `${CALL}/${target}`, input, { "idempotency-key": key });
    const prefix = (await withKey(ada, "Support/key", "k")).json.slice(0, -1);

    const child = (await shop.post(ada, `${CALL}/Support/order`, `${prefix}x`)).json;
    const planted = await withKey(backend, "Support/echo", `${prefix}next`, "planted");
    const own = await withKey(ada, "Support/echo", "next", "own");

    expect((await shop.get(ada, `/restate/output/${child}`)).status).toBe(403);
    expect([planted.json, own.json]).toEqual(["planted", "own"]);
    const named = { service: "Support", handler: "echo", scope: "acme" };
    const target = { target: "idempotentInvocation", ...named, idempotencyKey: `${prefix}next` };
    expect((await shop.post(backend, "/restate/output", target)).json).toBe("planted");
  });

  test("a refusal says what is wrong", async () => {
    const answers = [
      await shop.post(ada, "/Support/who"),
      await shop.post(ada, `${CALL}/Notes/ada/put`, ""),
      await shop.post(ada, "/stet.mcp/@acmee", {}),
      await exchange("GET", `${shop.cluster.node.ingress}/stet.streams/@acme/a?token=${ada}`),
    ];

    expect(answers.map(({ json }) => JSON.stringify(json))).toEqual([
      expect.stringContaining("The call of Support has no scope"),
      expect.stringContaining("The call of Notes has the scope acme and the key 'ada'"),
      expect.stringContaining("/stet.mcp/@acme"),
      expect.stringContaining("in the header authorization"),
    ]);
    expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 401]);
    for (const user of [".", "..", "__ds", "a\nb"]) expect((await sign({ user })).status).toBe(400);
  });

  test("the audit log says for whom a token was signed", async () => {
    await login({ user: "ida", expires_in: "5m" });

    const query = "SELECT details FROM sys_audit WHERE operation LIKE '%sign_token'";
    await vi.waitFor(async () => {
      const { json } = await shop.cluster.admin("/query", { query });
      expect(JSON.stringify(json)).toMatch(/ida.{1,200}scope acme.{1,200}300s/);
    }, PATIENTLY);
  });

  test("no user reads the run of the workflow with the empty key", async () => {
    const id = await shop.send(backend, "Order//run");

    expect((await shop.get(ada, `/restate/output/${id}`)).status).toBe(403);
  });

  test("a user lists their own objects, page by page, and reads their streams and budgets", async () => {
    const eve = await login({ user: "eve" });
    for (const key of ["eve/1", "eva/1", "eve/2", "evelyn", "eve/3"]) {
      await statusOf(tenant, `Notes/${encodeURIComponent(`users/${key}`)}/put`, key);
    }
    const list = async (query: object) =>
      (await shop.post(eve, "/stet.objects/@acme/Notes", query)).json;
    const keysOf = ({ objects }: { objects: { key: string }[] }) => objects.map(({ key }) => key);

    const first = await list({ sort: "-title", limit: 2 });
    const second = await list({ sort: "-title", limit: 2, cursor: first.cursor });

    expect([keysOf(first), keysOf(second), second.cursor]).toEqual([
      ["users/eve/3", "users/eve/2"],
      ["users/eve/1"],
      null,
    ]);
    expect((await shop.get(eve, "/stet.objects/@beta/Notes")).status).toBe(403);
    for (const name of ["users/eve/news", "users/evelyn", "eve/7"])
      await statusOf(tenant, "Support/share", name);
    expect((await shop.get(eve, "/stet.streams/@acme/users/eve/news")).status).toBe(200);
    for (const name of ["users/evelyn", "eve/7"]) {
      expect((await shop.get(eve, `/stet.streams/@acme/${name}`)).status).toBe(403);
    }
    expect((await shop.get(eve, "/stet.limits/@acme/model")).status).toBe(200);
    expect((await shop.get(eve, "/stet.limits/@beta/model")).status).toBe(403);
  });

  test("a token allows no more than the one that asked for it", async () => {
    const limits = { scopes: ["acme"], services: ["No*"], keys: ["a*"] };
    const narrow = await createCaller("narrow", limits);
    const asks = [
      { scope: "beta" },
      { scope: undefined },
      { services: ["*"] },
      { user: "bob" },
      { keys: ["*a"] },
    ];
    for (const ask of asks) {
      expect((await sign({ scope: "acme", ...ask }, narrow)).status, JSON.stringify(ask)).toBe(403);
    }

    const token = await login({}, narrow);

    expect(await statusOf(token, "Notes/amy/put", "")).toBe(200);
    expect(await statusOf(token, "Notes/bob/put", "")).toBe(403);
    expect(await statusOf(token, "Support/who")).toBe(403);
  });

  test.each([
    ...[{ user: "*" }, { user: "a/b" }, { user: "" }, { user: null }, { user: 7 }, { scope: "a*" }],
    ...[{ tenant: "acme" }, { expires_in: "2d" }, { rate: "fast" }, { keys: [] }, { keys: "a" }],
    { keys: Array(300).fill("a-long-pattern") },
  ])("a request with %j is refused", async (wrong) => {
    expect((await sign({ scope: "acme", ...wrong })).status).toBe(400);
  });

  test("a token has its own rate, and counts against that of its backend", async () => {
    const slow = await login({ user: "slow", rate: "2/h" });
    const limited = await createCaller("limited", { rate: "4/h" });
    const users = [await login({ user: "u1" }, limited), await login({ user: "u2" }, limited)];
    const statuses = [];

    for (const token of [slow, slow, slow, ...users, ...users]) {
      statuses.push(await statusOf(token, "Support/who"));
    }

    expect(statuses).toEqual([200, 200, 429, 200, 200, 429, 429]);
  });

  test("logins store nothing, and expired tokens make room for new ones", async () => {
    const names = async () =>
      (await shop.cluster.admin("/stet/access/tokens")).json.tokens.map(
        ({ name }: { name: string }) => name,
      );
    const before = await names();

    for (let round = 0; round < 11; round++) {
      await Promise.all(Array.from({ length: 100 }, (_, i) => login({ user: `${round}-${i}` })));
    }
    await shop.cluster.createToken({ name: "brief", roles: ["caller"], expires_in: "1ms" });
    await shop.cluster.createToken({ name: "next", roles: ["caller"] });

    expect(await names()).toEqual([...before, "next"]);
  });

  test("a token ends with its time, with its backend's token, and with the signing key", async () => {
    const leaving = await createCaller("leaving", {});
    const [brief, orphan] = [await login({ expires_in: "1s" }), await login({}, leaving)];
    expect(await statusOf(orphan, "Support/who")).toBe(200);

    const { admin } = shop.cluster.node;
    await fetch(`${admin}/stet/access/tokens/leaving`, {
      method: "DELETE",
      headers: shop.cluster.as(),
    });
    await createCaller("leaving", {});

    expect(await statusOf(orphan, "Support/who")).toBe(401);
    await expect.poll(() => statusOf(brief, "Support/who"), PATIENTLY).toBe(401);
    expect(
      await statusOf(`${ada.slice(0, -2)}${ada.endsWith("AA") ? "BB" : "AA"}`, "Support/who"),
    ).toBe(401);
    expect(await statusOf(ada, "Support/who")).toBe(200);
    await shop.cluster.admin("/stet/access/signing-key/rotate", {});
    expect(await statusOf(ada, "Support/who")).toBe(401);
  });
}
