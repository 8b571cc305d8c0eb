// A real node with a real identity provider: what callers may do, and what handlers get of them.
// Needs the built server.
import { execFile } from "node:child_process";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import { decodeJwt } from "jose";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EMPTY_MESSAGE, GRPC_WEB, grpcStatusOf } from "#fixtures/grpc-web-status";
import {
  AUDIENCE,
  type LocalIdentityProvider,
  startIdentityProvider,
} from "#fixtures/identity-provider";
import { NodeProcess } from "#fixtures/node-process";

const STET = fileURLToPath(new URL("../../../src/cli/launcher.js", import.meta.url));
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;
const POLL = { timeout: TIMEOUT_MS };
const JSON_TYPE = { "content-type": "application/json" };

let provider: LocalIdentityProvider;
let node: NodeProcess;
let handlers: Http2Server;
/** Of an admin. */
let token: string;
/** The headers of each call, by its `x-way`. */
const seen = new Map<string, Readonly<Record<string, string>>>();

const look = async (context: restate.Context): Promise<void> => {
  const headers = Object.fromEntries(context.request().headers);
  seen.set(headers["x-way"] ?? "", headers);
};

beforeAll(async () => {
  const services = [
    restate.service({ name: "Shop", handlers: { look } }),
    ...["Cart", "Bank"].map((name) => restate.object({ name, handlers: { look } })),
  ];
  handlers = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await new Promise<void>((resolve) => handlers.listen(0, "127.0.0.1", resolve));
  provider = await startIdentityProvider();
  token = await provider.issueToken();
  const settings = {
    DEFAULT_NUM_PARTITIONS: "1",
    IDENTITY_PROVIDERS__CI__ISSUER: provider.issuer,
    IDENTITY_PROVIDERS__CI__AUDIENCES: AUDIENCE,
    IDENTITY_PROVIDERS__CI__ROLE_CLAIM: "repository",
    IDENTITY_PROVIDERS__CI__ROLES: '{ "acme/*" = "admin" }',
    // The handlers have their own users, whose tokens give no role here.
    IDENTITY_PROVIDERS__SHOP__ISSUER: provider.issuer,
    IDENTITY_PROVIDERS__SHOP__AUDIENCES: "https://shop.example",
    // The repository of the tokens is acme/shop.
    IDENTITY_PROVIDERS__TEAMS__ISSUER: provider.issuer,
    IDENTITY_PROVIDERS__TEAMS__AUDIENCES: "https://teams.example",
    IDENTITY_PROVIDERS__TEAMS__ROLE_CLAIM: "repository",
    IDENTITY_PROVIDERS__TEAMS__ROLES: `{ ${[
      '"acme/*" = { role = "admin", services = ["Cart"], keys = ["{1}-*"] }',
      '"*/shop" = { role = "admin", services = ["Bank"], keys = ["{1}-*"] }',
    ].join(", ")} }`,
  };
  node = await NodeProcess.start({ name: "node", settings });
  const uri = `http://127.0.0.1:${(handlers.address() as AddressInfo).port}`;
  expect((await askAdmin("/deployments", { uri })).status).toBe(201);
}, TIMEOUT_MS);

afterAll(async () => {
  await node.dispose();
  await provider.close();
  handlers.close();
});

function askAdmin(path: string, body: object, as = token): Promise<Response> {
  const headers = { ...JSON_TYPE, accept: "application/json", authorization: `Bearer ${as}` };
  return fetch(`${node.admin}${path}`, { method: "POST", headers, body: JSON.stringify(body) });
}

type Headers = Readonly<Record<string, string>>;

const WAYS: Readonly<Record<string, (headers: Headers) => Promise<unknown>>> = {
  http: (headers) => fetch(`${node.ingress}/Shop/look`, { method: "POST", headers }),
  "grpc-web": (headers) =>
    fetch(`${node.ingress}/Shop/look`, {
      method: "POST",
      headers: { ...headers, "content-type": GRPC_WEB },
      body: EMPTY_MESSAGE,
    }),
  async grpc(headers) {
    const client = new Client(new URL(node.ingress).host, credentials.createInsecure());
    const plain = (message: Buffer): Buffer => message;
    const metadata = Metadata.fromHttp2Headers(headers);
    await new Promise((resolve) => {
      client.makeUnaryRequest("/Shop/look", plain, plain, Buffer.alloc(0), metadata, resolve);
    });
    client.close();
  },
  admin: (headers) => askAdmin("/stet/invocations", { service: "Shop", handler: "look", headers }),
};

/** The ways over which a handler gets a token, which a proxy has copied into a second header. */
async function waysOf(sent: string): Promise<readonly string[]> {
  seen.clear();
  for (const [way, call] of Object.entries(WAYS)) {
    await call({ authorization: `Bearer ${sent}`, "x-copy": sent, "x-way": way });
  }
  await expect.poll(() => [...seen.keys()], POLL).toEqual(Object.keys(WAYS));
  return [...seen.keys()].filter((way) => JSON.stringify(seen.get(way)).includes(sent));
}

test("before calls need tokens, handlers get only those that give no role here", {
  timeout: TIMEOUT_MS,
}, async () => {
  const all = Object.keys(WAYS);
  expect(await waysOf(token)).toEqual([]);
  expect(await waysOf(await provider.issueToken("https://shop.example"))).toEqual(all);
  expect(await waysOf(await provider.issueToken("https://other.example"))).toEqual(all);
  expect(await waysOf("not.a.token")).toEqual(all);
});

test("what a provider's token signs ends with that token", { timeout: TIMEOUT_MS }, async () => {
  const call = { service: "Shop", handler: "look", idempotency_key: "signed" };
  const { id } = (await (await askAdmin("/stet/invocations", call)).json()) as { id: string };
  const sign = async (path: string, body: object) =>
    (await askAdmin(path, { ...body, expires_in: "366d" })).json();
  const expires_at = new Date(Number(decodeJwt(token).exp) * 1_000).toISOString();

  await expect
    .poll(() => sign("/stet/streams/tokens", { name: "a" }), POLL)
    .toHaveProperty("token");

  expect([
    await sign("/stet/streams/tokens", { name: "a" }),
    await sign("/stet/links", { action: "result", invocation: id }),
  ]).toMatchObject([{ expires_at }, { expires_at }]);
});

test("no handler gets the token that has let its call in", { timeout: TIMEOUT_MS }, async () => {
  await node.end();
  node.spawn({ INGRESS__REQUIRE_TOKEN: "true" });
  await node.whenListening();
  expect(await waysOf(token)).toEqual([]);

  const headers = { "x-copy": token, "x-way": "copy" };
  await askAdmin("/stet/invocations", { service: "Shop", handler: "look", headers });
  await expect.poll(() => seen.has("copy"), POLL).toBe(true);
  expect(seen.get("copy")).not.toHaveProperty("x-copy");
});

test("the repository of a token gives roles with limits, on both ports and in SQL", {
  timeout: TIMEOUT_MS,
}, async () => {
  const team = await provider.issueToken("https://teams.example");
  const targets = ["Bank/acme-1/look", "Bank/shop-1/look", "Cart/acme-1/look", "Cart/shop-1/look"];
  const call = async (target: string, as: string) => {
    const headers = { authorization: `Bearer ${as}` };
    return (await fetch(`${node.ingress}/${target}`, { method: "POST", headers })).status;
  };
  const callAll = (as: string) => Promise.all(targets.map((target) => call(target, as)));
  const query = "SELECT DISTINCT target FROM sys_invocation ORDER BY 1";
  const listed = async (as: string) => {
    const answer = await askAdmin("/query", { query }, as);
    return ((await answer.json()) as { rows: { target: string }[] }).rows.map((row) => row.target);
  };

  expect(await callAll(team)).toEqual([200, 403, 403, 200]);
  expect(await callAll(token)).toEqual([200, 200, 200, 200]);
  await expect.poll(() => listed(token), POLL).toEqual([...targets, "Shop/look"]);
  expect(await listed(team)).toEqual(["Bank/acme-1/look", "Cart/shop-1/look"]);
  const wider = await askAdmin("/stet/access/tokens", { name: "mine", roles: ["admin"] }, team);
  expect(wider.status).toBe(403);
});

async function stet(...words: string[]): Promise<string> {
  const env = { PATH: process.env["PATH"], RESTATE_AUTH_TOKEN: token };
  const { stdout } = await promisify(execFile)(STET, [...words, "--admin", node.admin], { env });
  return stdout.trim();
}

test("a token over its rate is told when to come back, and operators see it", {
  timeout: TIMEOUT_MS,
}, async () => {
  await askAdmin("/stet/access/tokens", { name: "first", roles: ["admin"] });
  const slow = await stet("access", "create", "slow", "--role", "admin", "--rate", "2/h");
  const ask = (url: string, more: RequestInit = {}) =>
    fetch(url, { ...more, headers: { authorization: `Bearer ${slow}`, ...more.headers } });
  const call = `${node.ingress}/Shop/look`;
  const waits = (answer: Response) => Number(answer.headers.get("retry-after")) > 1_000;

  for (const url of [call, `${node.admin}/services`]) {
    const answers = [await ask(url), await ask(url), await ask(url)];
    expect(answers.map((each) => `${each.status} ${waits(each)}`)).toEqual([
      "200 false",
      "200 false",
      "429 true",
    ]);
  }
  const headers = { "content-type": GRPC_WEB };
  const overGrpc = await ask(call, { method: "POST", headers, body: EMPTY_MESSAGE });
  expect([waits(overGrpc), await grpcStatusOf(overGrpc)]).toEqual([true, "8"]);

  expect(await stet("access", "list")).toMatch(/slow +admin +rate 2\/h/);
  const metrics = await (await fetch(`${node.node}/metrics`)).text();
  expect(metrics).toMatch(/stet_identity_rate_limited_total{.*port="ingress".*} 2\n/);
  expect(metrics).toMatch(/stet_identity_rate_limited_total{.*port="admin".*} 1\n/);
  const query = "SELECT DISTINCT identity, result FROM sys_audit WHERE error = 'RATE_LIMITED'";
  await expect
    .poll(async () => (await askAdmin("/query", { query })).json(), POLL)
    .toEqual({ rows: [{ identity: "slow", result: "refused" }] });
});
