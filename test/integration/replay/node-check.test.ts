// The replay check as a node makes it: for registrations, the console and `stet dev`.

import { once } from "node:events";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hasPassedAllCalls, type ReplayReport } from "#core/api-types/replay-check";
import { TestServer } from "#libraries/testing/index";
import type { QueryRows } from "#runtime/replay-check/index";
import { until } from "../../compat/conformance/support/wait.ts";
import { replayWith, rowsOf } from "./recording.ts";

interface Answer {
  readonly id: string;
  readonly token: string;
  readonly deployments: readonly { readonly id: string }[];
}

const KEY = "x-gateway-key";
let server: TestServer;
let firstDeployment: string | undefined;
const endpoints: Http2Server[] = [];
/** The ends of requests that get no answer. */
const hanging: Promise<unknown>[] = [];
let connectionCount = 0;

function orders(first: string, last = "ship") {
  return restate.service({
    name: "Orders",
    handlers: {
      order: async (context: restate.Context, days: number) => {
        await context.run(first, () => 1);
        await context.sleep({ days });
        await context.run(last, () => 2);
      },
    },
  });
}

/** Serves code behind a gateway that wants a header. */
async function serve(service: restate.ServiceDefinition<string, unknown>, calls?: "fail" | "hang") {
  const handler = restate.createEndpointHandler({ services: [service], logger: () => undefined });
  const endpoint = createServer((request, response) => {
    if (request.headers[KEY] !== "k") response.writeHead(403).end();
    else if (calls === undefined || request.method !== "POST") handler(request, response);
    else if (calls === "fail") response.writeHead(502).end();
    else hanging.push(once(response, "close"));
  });
  endpoints.push(endpoint.on("connection", () => connectionCount++));
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`;
  return { uri, additional_headers: { [KEY]: "k" } };
}

async function ask(route: string, body?: unknown, token = "") {
  const [method = "", path] = route.split(" ");
  const response = await fetch(`${server.adminAPIBaseUrl()}${path}`, {
    method,
    headers: { "content-type": "application/json", authorization: `Bearer ${token}` },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const json = (await response.json()) as Answer;
  return { status: response.status, code: response.headers.get("stet-error"), json };
}

beforeAll(async () => {
  const service = orders("charge");
  server = await TestServer.start({ services: [service], logger: () => undefined });
  await server.client(service).order(0);
  for (const days of [30, 31]) await server.ingress.serviceSendClient(service).order(days);
  await server.time.settle();
  firstDeployment = (await ask("GET /deployments")).json.deployments[0]?.id;
});

afterAll(async () => {
  await server.stop();
  for (const endpoint of endpoints.splice(0)) endpoint.close();
});

test("the report has both sides of the step", async () => {
  const { json } = await ask("POST /stet/replay", await serve(orders("pay")));

  const sides = { recorded: { name: "charge" }, attempted: { name: "pay" } };
  const handlers = [{ handler: "Orders/order", problems: [{ step: 1, count: 2, ...sides }] }];
  expect(json).toMatchObject({ calls: 2, failures: 2, skipped: 0, handlers });
});

test("completed calls are replayed only on request", async () => {
  const code = await serve(orders("charge", "pack"));

  const all = await ask("POST /stet/replay", { ...code, unfinished: false });
  const unfinished = await ask("POST /stet/replay", code);

  expect(all.json).toMatchObject({ calls: 3, failures: 1 });
  expect(unfinished.json).toMatchObject({ calls: 2, failures: 0 });
});

test("a registration that requires replay stores only code that understands the calls", async () => {
  const register = async (first: string) =>
    await ask("POST /deployments", { ...(await serve(orders(first))), require_replay: true });

  const message = expect.stringMatching(/2 of 2 calls.*\nOrders\/order.*step 1.*charge/s);
  const before = await ask("GET /deployments");
  expect(await register("pay")).toMatchObject({ code: "REPLAY_FAILED", json: { message } });
  expect(await ask("GET /deployments")).toEqual(before);
  expect(await register("charge")).toMatchObject({ status: 201, json: { skipped_calls: [] } });
});

async function move(deployment: string | undefined, first: string): Promise<number> {
  const body = { ...(await serve(orders(first))), require_replay: true };
  return (await ask(`PATCH /deployments/${deployment}`, body)).status;
}

test("a deployment moves only to an address whose code understands its calls", async () => {
  expect(await move(firstDeployment, "pay")).toBe(409);
  expect(await move(firstDeployment, "charge")).toBe(200);
});

test("calls that stay with older code do not keep a deployment from moving", async () => {
  const { json } = await ask("POST /deployments", await serve(orders("pay")));

  expect(await move(json.id, "pay")).toBe(200);
});

test("code that replaces a deployment in place must not lack a service with calls", async () => {
  const other = restate.service({ name: "Other", handlers: { nothing: async () => {} } });
  const body = { ...(await serve(other)), overwrite: true, require_replay: true, dry_run: true };

  const { json } = await ask(`PATCH /deployments/${firstDeployment}`, body);

  expect(json).toMatchObject({ message: expect.stringContaining("no handler Orders/order") });
});

test("the calls of a check share one connection", async () => {
  const code = await serve(orders("charge"));
  connectionCount = 0;

  expect((await ask("POST /stet/replay", code)).json).toMatchObject({ calls: 2 });

  // The other is that of the discovery.
  expect(connectionCount).toBe(2);
});

test("a check of code that hangs ends when its client leaves, and makes room for the next", async () => {
  const body = JSON.stringify({ ...(await serve(orders("charge"), "hang")), sample: 1 });
  const client = new AbortController();
  const { signal } = client;
  const request = { method: "POST", headers: { "content-type": "application/json" }, body, signal };
  const check = () => fetch(`${server.adminAPIBaseUrl()}/stet/replay`, request).catch(String);
  const checks = [check(), check()];
  await until("both checks wait", () => hanging.length === checks.length);

  client.abort();
  await Promise.all([...checks, ...hanging]);

  expect((await ask("POST /stet/replay", await serve(orders("charge")))).status).toBe(200);
});

test("a registered deployment is tried with the calls of the others", async () => {
  const { json } = await ask("POST /deployments", await serve(orders("pay")));

  const newer = await ask("POST /stet/replay", { deployment: json.id });
  const same = await ask("POST /stet/replay", { deployment: firstDeployment });

  expect([newer.json, same.json]).toMatchObject([{ failures: 2 }, { calls: 0 }]);
});

test("a named call is checked against the deployment that it is on", async () => {
  const rows = await rowsOf(server)<{ id: string }>("SELECT id FROM sys_invocation LIMIT 1");
  const body = { deployment: firstDeployment, invocations: rows.map(({ id }) => id) };

  expect((await ask("POST /stet/replay", body)).json).toMatchObject({ calls: 1, failures: 0 });
});

test("a check can be limited to the calls of one deployment", async () => {
  const code = await serve(orders("charge"));
  const { json } = await ask("POST /deployments", code);
  const check = (from_deployment: unknown) =>
    ask("POST /stet/replay", { ...code, from_deployment });

  expect((await check(firstDeployment)).json).toMatchObject({ calls: 2 });
  expect((await check(json.id)).json).toMatchObject({ calls: 0 });
  expect((await check("first")).status).toBe(400);
});

test("the report tells whether the sample left calls out", async () => {
  const code = await serve(orders("charge"));
  const check = async (sample: number) =>
    (await ask("POST /stet/replay", { ...code, sample, unfinished: false })).json;

  const reports = [await check(2), await check(3)] as unknown as ReplayReport[];

  expect(reports).toMatchObject([
    { calls: 2, failures: 0, has_more: true },
    { calls: 3, failures: 0, has_more: false },
  ]);
  expect(reports.map(hasPassedAllCalls)).toEqual([false, true]);
});

test("code that gives no answer is not taken for code that understands the calls", async () => {
  const body = { ...(await serve(orders("charge"), "fail")), require_replay: true };

  expect((await ask("POST /deployments", body)).code).toBe("DEPLOYMENT_UNREACHABLE");
});

test("a service that the code lacks is refused, so that a typing mistake passes no check", async () => {
  const body = { ...(await serve(orders("pay"))), services: ["Order"] };

  expect((await ask("POST /stet/replay", body)).code).toBe("INVALID_ARGUMENT");
});

test("short journals are read together, and a long one is replayed all the same", async () => {
  const notes = (name: string) => {
    const take = (context: restate.Context, length: number) =>
      context.run(name, () => "x".repeat(length));
    return restate.service({ name: "Notes", handlers: { take } });
  };
  await using own = await TestServer.start({ services: [notes("a")], logger: () => undefined });
  const lengths = [100_000, ...Array.from({ length: 39 }, (_, length) => length)];
  await Promise.all(lengths.map((length) => own.client(notes("a")).take(length)));
  let queries = 0;
  const ask: QueryRows = (query) => {
    queries++;
    return rowsOf(own)(query);
  };

  const report = await replayWith(own, [notes("b")], ask);

  expect(report).toMatchObject({ calls: 40, failures: 40, skipped: 0 });
  expect(queries).toBeLessThan(lengths.length / 2);
});

test("a node replays a journal of 18 MB, and refuses code that would break it", async () => {
  const loads = (name: string) => {
    const load = async (context: restate.Context) => {
      for (const step of ["a", "b", name]) await context.run(step, () => "x".repeat(6_000_000));
    };
    return restate.service({ name: "Loads", handlers: { load } });
  };
  await ask("POST /deployments", await serve(loads("c")));
  await server.ingress.serviceClient(loads("c")).load();

  const code = await serve(loads("d"));

  const { json } = await ask("POST /stet/replay", { ...code, unfinished: false });

  expect(json).toMatchObject({ calls: 1, failures: 1, skipped: 0 });
});

// Last: from the first token on, the admin API asks for one.
test("a token that sees no payloads cannot have them sent anywhere", async () => {
  const create = async (roles: readonly string[], by?: string) =>
    (await ask("POST /stet/access/tokens", { name: roles.join("-"), roles }, by)).json.token;
  const admin = await create(["admin"]);
  const code = await serve(orders("charge"));
  const statuses = async (...roles: readonly string[]) => {
    const token = await create(roles, admin);
    const checked = await ask("POST /stet/replay", code, token);
    const registered = await ask("POST /deployments", { ...code, require_replay: true }, token);
    return [checked.status, registered.status];
  };

  expect(await statuses("deployer")).toEqual([403, 403]);
  expect(await statuses("operator")).toEqual([403, 403]);
  expect(await statuses("deployer", "operator")).toEqual([200, 201]);
});
