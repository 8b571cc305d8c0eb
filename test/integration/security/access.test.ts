// Who may do and see what, on a real cluster of three nodes. Needs the built server.
import { spawn } from "node:child_process";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/index";
import { BUILT_IN_METHODS } from "#api/ingress/grpc/built-in-methods";
import type { Operation } from "#base/operation";
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";
import { eventually } from "#fixtures/eventually";
import { findServerPorts } from "#fixtures/free-ports";
import { EMPTY_MESSAGE, GRPC_WEB, grpcStatusOf } from "#fixtures/grpc-web-status";
import { NodeProcess } from "#fixtures/node-process";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { mayUseOperation } from "#security/permissions/roles";

const STET = fileURLToPath(new URL("../../../src/cli/launcher.js", import.meta.url));
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 60_000;
const NODES = 3;
const TOKENS = "/stet/access/tokens";
const HEADER = "secret-of-the-deployment";

const nodes: NodeProcess[] = [];
const secrets = new Map<string, string>();
let handlers: Http2Server;

const key = async (context: restate.ObjectContext, value: string): Promise<string> => {
  context.set("value", value);
  return value;
};
const services = [
  restate.object({ name: "Shop", handlers: { put: key } }),
  restate.object({ name: "Bank", handlers: { put: key } }),
];

beforeAll(async () => {
  handlers = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await new Promise<void>((resolve) => handlers.listen(0, "127.0.0.1", resolve));
  const ports = await findServerPorts(NODES);
  const starting = ports.map((own, index) =>
    NodeProcess.start({
      name: `node-${index + 1}`,
      ports: own,
      settings: {
        METADATA_CLIENT__ADDRESSES: `http://127.0.0.1:${ports[0]?.[2]}`,
        AUTO_PROVISION: `${index === 0}`,
        DEFAULT_NUM_PARTITIONS: "2",
        DEFAULT_REPLICATION: "3",
        INGRESS__REQUIRE_TOKEN: "true",
        METRICS_REQUIRE_TOKEN: "true",
      },
      startsUnready: true,
    }),
  );
  nodes.push(...(await Promise.all(starting)));
  await Promise.all(nodes.map((node) => node.whenListening()));
  await create("admin", { roles: ["admin"] });
  for (const role of ROLE_NAMES) await create(role, { roles: [role] });
  await create("expired", { roles: ["admin"], expires_in: "1ms" });
  await create("revoked", { roles: ["admin"] });
  await ask("DELETE", `${TOKENS}/revoked`);
  await create("shop", { roles: ["operator", "caller"], limits: { services: ["Sho*"] } });
  const uri = `http://127.0.0.1:${(handlers.address() as AddressInfo).port}/?code=${HEADER}`;
  const body = { uri, additional_headers: { "x-own": HEADER } };
  expect((await ask("POST", "/deployments", { as: "deployer", body })).status).toBe(201);
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
  handlers.close();
});

async function create(name: string, token: object): Promise<void> {
  if (secrets.has(name)) return;
  const answer = await ask("POST", TOKENS, { body: { name, ...token } });
  expect(answer.status).toBe(201);
  secrets.set(name, ((await answer.json()) as { token: string }).token);
}

interface Asked {
  readonly as?: string;
  readonly body?: unknown;
  readonly port?: "admin" | "ingress" | "node";
}

let asked = 0;

/** Asks one node after the other. */
function ask(
  method: string,
  path: string,
  { as = "admin", body, port = "admin" }: Asked = {},
): Promise<Response> {
  const authorization = `Bearer ${secrets.get(as)}`;
  return fetch(`${nodes[asked++ % nodes.length]?.[port]}${path}`, {
    method,
    headers: { "content-type": "application/json", ...(as === "nobody" ? {} : { authorization }) },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}

/** Every operation of clients, with a request for it. */
const REQUESTS: readonly (readonly [Operation, method: string, path: string])[] = [
  ...ALL_ROUTES.map(
    ({ operation, method, path }) => [operation, method, path.replaceAll(/\{\w+\}/g, "x")] as const,
  ),
  [INGRESS_OPERATIONS.call, "POST", "/Shop/x/put"],
  [INGRESS_OPERATIONS.attach, "GET", "/restate/attach/x"],
  [INGRESS_OPERATIONS.output, "GET", "/restate/output/x"],
  [INGRESS_OPERATIONS.status, "GET", "/restate/status/x"],
  [INGRESS_OPERATIONS.lookup, "POST", "/restate/lookup"],
  [INGRESS_OPERATIONS.complete_awakeable, "POST", "/restate/a/x/resolve"],
];

const isOpen = ({ access, subject }: Operation) => access === "read" && subject === "server";

/** Every method of gRPC; one that watches the health never ends. */
const METHODS = [...BUILT_IN_METHODS].filter(([path]) => !path.endsWith("/Watch"));

/** The same over gRPC. */
async function wrongOverGrpc(as: string, roles: readonly Role[], refusal: string) {
  const wrong: string[] = [];
  for (const [path, { operation }] of METHODS) {
    const isRefused = !isOpen(operation) && !mayUseOperation(roles, operation);
    const answer = await fetch(`${nodes[asked++ % nodes.length]?.ingress}${path}`, {
      method: "POST",
      headers: {
        "content-type": GRPC_WEB,
        ...(as === "nobody" ? {} : { authorization: `Bearer ${secrets.get(as)}` }),
      },
      body: EMPTY_MESSAGE,
    });
    const status = await grpcStatusOf(answer);
    if (isRefused !== (status === refusal)) wrong.push(`${path}: ${status}`);
  }
  return wrong;
}

/** Requests that are not answered as they have to be: what a role may change is not tried here. */
async function wrongFor(as: string, roles: readonly Role[], refusal: number): Promise<string[]> {
  const wrong: string[] = [];
  for (const [operation, method, path] of REQUESTS) {
    const isRefused = !isOpen(operation) && !mayUseOperation(roles, operation);
    if (!isRefused && operation.access === "change") continue;
    if (path === "/stet/changes") continue;
    const port = operation.port === "ingress" ? "ingress" : "admin";
    const { status, body } = await ask(method, path, { as, port });
    await body?.cancel();
    if (isRefused !== (status === refusal)) wrong.push(`${operation.name}: ${status}`);
  }
  return wrong;
}

describe("each operation", () => {
  test.each(["nobody", "expired", "revoked"])("is refused to %s", async (as) => {
    expect(await wrongFor(as, [], 401)).toEqual([]);
    expect(await wrongOverGrpc(as, [], "16")).toEqual([]);
  });

  test.each(ROLE_NAMES)("is there for the role %s, if that may use it", async (role) => {
    expect(await wrongFor(role, [role], 403)).toEqual([]);
    expect(await wrongOverGrpc(role, [role], "7")).toEqual([]);
  });
});

describe("a token for one service", () => {
  const as = "shop";
  const rowsOf = async (query: string, by = as) => {
    const headers = { accept: "application/json", "content-type": "application/json" };
    const authorization = `Bearer ${secrets.get(by)}`;
    const answer = await fetch(`${nodes[0]?.admin}/query`, {
      method: "POST",
      headers: { ...headers, authorization },
      body: JSON.stringify({ query }),
    });
    return ((await answer.json()) as { rows: unknown[] }).rows;
  };
  const ids: Record<string, string> = {};

  beforeAll(async () => {
    for (const service of ["Shop", "Bank"]) {
      const path = `/${service}/ada/put`;
      const sent = await ask("POST", path, { as: "caller", body: "mine", port: "ingress" });
      expect(await sent.json()).toBe("mine");
      ids[service] = sent.headers.get("x-restate-id") ?? "";
    }
  });

  test("calls that service alone", async () => {
    const call = (service: string) =>
      ask("POST", `/${service}/bob/put`, { as, body: "yours", port: "ingress" });
    expect((await call("Shop")).status).toBe(200);
    expect((await call("Bank")).status).toBe(403);
    const body = { service: "Bank", handler: "put", key: "bob" };
    expect((await ask("POST", "/stet/invocations", { as, body })).status).toBe(403);
  });

  test.each([
    ["GET", "/stet/invocations/{id}"],
    ["GET", "/stet/invocations/{id}/journal"],
    ["GET", "/stet/invocations/{id}/journal/0/input"],
    ["GET", "/stet/payloads?ids={id}"],
    ["GET", "/stet/changes?invocation={id}"],
    ["PATCH", "/invocations/{id}/cancel"],
    ["PATCH", "/invocations/{id}/purge-journal"],
    ["GET", "/stet/objects/{service}/ada"],
    ["GET", "/stet/objects/{service}/ada/state/value"],
  ])("reaches only what belongs to it: %s %s", async (method, path) => {
    const statusFor = async (service: string) => {
      const named = path.replace("{id}", ids[service] ?? "").replace("{service}", service);
      const { status, body } = await ask(method, named, { as });
      await body?.cancel();
      return status;
    };
    expect(await statusFor("Shop")).not.toBe(403);
    expect([403, 404]).toContain(await statusFor("Bank"));
  });

  test("gets whole payloads of that service alone, and the audit log names them", async () => {
    // The journal of the first call has been purged by now.
    const sent = await ask("POST", "/Shop/ada/put", { as, body: "mine", port: "ingress" });
    const [Shop, Bank] = [sent.headers.get("x-restate-id") ?? "", ids["Bank"]];
    const mine = btoa('"mine"');

    const own = await ask("GET", `/stet/payloads?ids=${Shop}`, { as });
    const both = await ask("GET", `/stet/payloads?ids=${Shop},${Bank}`, { as });

    const payloads = { [Shop]: { input: mine, result: mine } };
    expect(await own.json()).toEqual({ payloads, left: [] });
    expect([both.status, await both.text()]).toEqual([403, expect.not.stringContaining(mine)]);
    expect(await (await ask("GET", "/stet/payloads?ids=x", { as })).text()).toContain("'ids'");
    // Earlier tests have used up the budget for refusals, which are only counted then.
    await ask("GET", `/stet/payloads?ids=${Shop},${Bank}`, { as: "admin" });
    const query = "SELECT target, result FROM sys_audit WHERE operation = 'view_payloads'";
    await eventually(async () => {
      expect(await rowsOf(query, "admin")).toEqual(
        expect.arrayContaining([
          { target: Shop, result: "done" },
          { target: `${Shop} ${Bank}`, result: "done" },
        ]),
      );
    });
  });

  test("sees nothing else in lists, counts and SQL", async () => {
    const paths = ["/services", "/deployments", "/stet/summary", "/stet/objects/Shop"];
    const texts = await Promise.all(
      [...paths, "/stet/outlook", "/stet/traffic"].map(async (path) =>
        (await ask("GET", path, { as })).text(),
      ),
    );
    // A node lists what it has indexed so far.
    await eventually(async () => {
      texts.push(await (await ask("GET", "/stet/invocations", { as })).text());
      expect(texts.at(-1)).toContain(ids["Shop"]);
    });
    for (const text of texts) expect(text).not.toContain("Bank");
    expect(texts[0]).toContain("Shop");

    const count = "SELECT DISTINCT service_name AS s FROM state";
    expect(await rowsOf(count)).toEqual([{ s: "Shop" }]);
    expect(await rowsOf(count, "admin")).toHaveLength(2);
    expect(await rowsOf(`SELECT * FROM sys_journal WHERE id = '${ids["Bank"]}'`)).toEqual([]);
  });

  test("readers see no payloads by SQL", async () => {
    const query = "SELECT service_name AS s, value_utf8 AS v FROM state WHERE service_key = 'ada'";
    const values = async (by: string) => JSON.stringify(await rowsOf(query, by));
    expect(await values("operator")).toContain("mine");
    expect(await values("reader")).toContain("Shop");
    expect(await values("reader")).not.toContain("mine");
  });
});

test("only roles that see payloads find them, and within their limits", async () => {
  await ask("POST", "/Bank/vault/put", { port: "ingress", body: "gold-4711" });
  const list = (as: string, words: string) =>
    ask("GET", `/stet/invocations?about=true&wait=1s&show=${words}`, { as });
  const seenBy = async (as: string, words: string) => (await list(as, words)).text();

  // Each node keeps an answer for the next client that asks the same.
  for (const _ of nodes) {
    for (const words of ["contains:gold-4711", "key:vault"]) {
      await expect.poll(() => seenBy("operator", words), { timeout: TIMEOUT_MS }).toContain("gold");
    }
  }
  for (const as of ["reader", "reader", "reader", "deployer", "shop"]) {
    expect(JSON.parse(await seenBy(as, "contains:gold-4711"))).toMatchObject({
      count: 0,
      states: {},
    });
    expect(await seenBy(as, "key:vault")).not.toContain("gold");
  }
  expect((await list("reader", "-result:gold")).status).toBe(403);
});

test("readers see schedules, and not what these send", async () => {
  const body = { name: "nightly", call: "Shop/ada/put", json: "payload", cron: "0 0 * * *" };
  expect((await ask("POST", "/stet/schedules", { as: "deployer", body })).status).toBe(201);
  for (const path of ["/stet/schedules", "/stet/schedules/nightly"]) {
    const shown = async (as: string) => (await ask("GET", path, { as })).text();
    expect(await shown("deployer")).toContain("payload");
    expect(await shown("reader")).toContain("nightly");
    expect(await shown("reader")).not.toContain("payload");
  }
});

test("only who may change deployments sees their headers and the query of their address", async () => {
  const shown = async (as: string) => (await ask("GET", "/deployments", { as })).text();
  const body = { query: "SELECT endpoint FROM sys_deployment" };
  const queried = async (as: string) => (await ask("POST", "/query", { as, body })).text();
  expect((await shown("deployer")).split(HEADER)).toHaveLength(3);
  expect(await queried("admin")).toContain(`?code=${HEADER}`);
  for (const as of ["reader", "operator", "shop"]) {
    expect(await shown(as)).toContain("x-own");
    expect(await shown(as)).not.toContain(HEADER);
    expect(await queried(as)).toContain("/?***");
  }
  const documents = await ask("POST", "/stet/cluster/metadata.get", { as: "operator", body: {} });
  expect(documents.status).toBe(403);
  const audit = { as: "operator", body: { query: "SELECT * FROM sys_audit" } };
  expect((await ask("POST", "/query", audit)).status).toBe(403);
});

test.each([
  ["nobody", 401],
  ["revoked", 401],
  ["caller", 403],
  ["metrics", 200],
  ["admin", 200],
])("metrics are answered to %s with %i", async (as, status) => {
  const answer = await ask("GET", "/metrics", { as, port: "node" });
  expect(answer.status).toBe(status);
  expect((await answer.text()).includes("stet_")).toBe(status === 200);
  expect((await ask("GET", "/health", { as, port: "node" })).status).toBe(200);
});

test("handlers dial in, and are registered, with the token of a deployer", async () => {
  const endpoint = `http://127.0.0.1:${(handlers.address() as AddressInfo).port}`;
  const to = new URL(nodes[1]?.ingress ?? "").host;
  const where = ["connect", endpoint, "--to", to, "--admin", nodes[2]?.admin ?? ""];
  const connect = async (as: string, expected: string): Promise<string> => {
    const process = spawn(STET, [...where, "--name", as, "--secret", secrets.get(as) ?? ""]);
    let said = "";
    for await (const chunk of process.stdout) {
      said += String(chunk);
      if (said.includes(expected)) break;
    }
    process.kill();
    return said;
  };
  expect(await connect("caller", "trying again")).toContain("needs the role deployer or admin");
  expect(await connect("deployer", "serve as")).toContain("Registered Shop");
});
