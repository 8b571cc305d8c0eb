// The replay check as a node makes it: for registrations, the console and `stet dev`.
import { once } from "node:events";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestServer } from "../../../src/testing/index.ts";

interface Answer {
  readonly id: string;
  readonly token: string;
  readonly deployments: readonly { readonly id: string }[];
}

const KEY = "x-gateway-key";
let server: TestServer;
let firstDeployment: string | undefined;
const endpoints: Http2Server[] = [];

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
async function serve(service: ReturnType<typeof orders>, failsCalls = false) {
  const handler = restate.createEndpointHandler({ services: [service], logger: () => undefined });
  const endpoint = createServer((request, response) => {
    if (request.headers[KEY] !== "k") response.writeHead(403).end();
    else if (failsCalls && request.method === "POST") response.writeHead(502).end();
    else handler(request, response);
  });
  endpoints.push(endpoint);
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
  for (const days of [30, 31]) server.client(service).order(days).then(undefined, String);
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
  const handlers = [{ handler: "Orders/order", problems: [{ step: 1, count: 3, ...sides }] }];
  expect(json).toMatchObject({ calls: 3, failures: 3, skipped: 0, handlers });
});

test("completed calls can be left out", async () => {
  const code = await serve(orders("charge", "pack"));

  const all = await ask("POST /stet/replay", code);
  const unfinished = await ask("POST /stet/replay", { ...code, unfinished: true });

  expect(all.json).toMatchObject({ calls: 3, failures: 1 });
  expect(unfinished.json).toMatchObject({ calls: 2, failures: 0 });
});

test("a registration that requires replay stores only code that understands the calls", async () => {
  const register = async (first: string) =>
    await ask("POST /deployments", { ...(await serve(orders(first))), require_replay: true });

  const message = expect.stringMatching(/3 of 3 calls.*\nOrders\/order.*step 1.*charge/s);
  const before = await ask("GET /deployments");
  expect(await register("pay")).toMatchObject({ code: "REPLAY_FAILED", json: { message } });
  expect(await ask("GET /deployments")).toEqual(before);
  expect((await register("charge")).status).toBe(201);
});

test("a deployment moves only to an address whose code understands the calls", async () => {
  const { json } = await ask("POST /deployments", await serve(orders("charge")));
  const move = async (first: string) => {
    const body = { ...(await serve(orders(first))), require_replay: true };
    return (await ask(`PATCH /deployments/${json.id}`, body)).status;
  };

  expect([await move("pay"), await move("charge")]).toEqual([409, 200]);
});

test("a registered deployment is tried with the calls of the others", async () => {
  const { json } = await ask("POST /deployments", await serve(orders("pay")));

  const newer = await ask("POST /stet/replay", { deployment: json.id });
  const same = await ask("POST /stet/replay", { deployment: firstDeployment });

  expect([newer.json, same.json]).toMatchObject([{ failures: 3 }, { calls: 0 }]);
});

test("code that gives no answer is not taken for code that understands the calls", async () => {
  const body = { ...(await serve(orders("charge"), true)), require_replay: true };

  expect((await ask("POST /deployments", body)).code).toBe("DEPLOYMENT_UNREACHABLE");
});

test("a service that the code lacks is refused, so that a typing mistake passes no check", async () => {
  const body = { ...(await serve(orders("pay"))), services: ["Order"] };

  expect((await ask("POST /stet/replay", body)).code).toBe("INVALID_ARGUMENT");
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
