// New code replaces the old at one address: an app with HTTP/1.1, a path and a secret header.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const nothing = async () => {};
const OTHER = restate.service({ name: "Other", handlers: { nothing } });

function orders({ first = "charge", last = "ship", extra = "refund", metadata = {} } = {}) {
  const order = async (context: restate.Context, days: number) => {
    await context.run(first, () => 1);
    await context.sleep({ days });
    await context.run(last, () => 2);
  };
  return restate.service({ name: "Orders", metadata, handlers: { order, [extra]: nothing } });
}

/** The app serves this code under every path. */
let code: restate.ServiceDefinition<string, unknown> | undefined = orders();
let failure: { readonly status: number; readonly body?: string } | undefined;
const app = createServer((request, response) => {
  if (failure !== undefined) response.writeHead(failure.status).end(failure.body);
  else if (code === undefined || request.headers["key"] !== "k") response.writeHead(403).end();
  else restate.createEndpointHandler({ services: [code], logger: () => {} })(request, response);
});
let server: TestServer;
let uri: string;
let id: string;

const stet = (words: string) =>
  runCommand(`${words} --yes`, { variables: { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() } });
const register = (flags: string) =>
  stet(`deployments register ${uri} --extra-header key=k ${flags}`.trim());
const check = (flags = "") => stet(`replay --deployment ${uri}/new --replaces ${uri}${flags}`);

function requireReplay(method: string, path: string, fields = {}): Promise<Response> {
  const body = JSON.stringify({ ...fields, require_replay: true });
  const headers = { "content-type": "application/json" };
  return fetch(`${server.adminAPIBaseUrl()}${path}`, { method, headers, body });
}

beforeAll(async () => {
  server = await TestServer.start({ services: [OTHER], logger: () => {} });
  await once(app.listen(0, "127.0.0.1"), "listening");
  uri = `http://127.0.0.1:${(app.address() as AddressInfo).port}/api/stet`;
  id = JSON.parse((await register("--use-http1.1 --json")).printed).id;
  await stet("call Orders/order 30 --send");
  await stet("call Orders/order 0");
  await server.time.settle();
});

beforeEach(() => {
  code = orders();
  failure = undefined;
});

afterAll(async () => {
  await server.stop();
  app.close();
});

test.each(["", "--dry-run", "--apply-rules", "--force --use-http1.1"])(
  "a required check runs at a registered address, with [%s]",
  async (flags) => {
    code = orders({ first: "pay" });
    expect(await register(`--require-replay ${flags}`)).toMatchObject({
      exitCode: 1,
      printed: expect.stringContaining('step 1 (run "charge")'),
      noted: expect.stringContaining("put the old code back"),
    });
    code = orders({ last: "pack" });
    expect(await register(`--require-replay ${flags}`)).toMatchObject({ exitCode: 0 });
  },
);

test("the admin API runs a required check that changes nothing", async () => {
  const statuses = async () => [
    (await requireReplay("POST", "/deployments", { uri })).status,
    (await requireReplay("POST", "/deployments", { uri, dry_run: true })).status,
    (await requireReplay("PATCH", `/deployments/${id}`)).status,
  ];
  code = orders({ first: "pay" });
  expect(await statuses()).toEqual([409, 409, 409]);
  code = orders({ last: "pack" });
  expect(await statuses()).toEqual([200, 200, 200]);
});

test("changed handlers are reported, and stay unregistered", async () => {
  expect((await register("")).noted).not.toContain("Warning");
  code = orders({ extra: "credit", metadata: { team: "sales" } });
  const changes = "Orders/order has other options, Orders/refund is gone, Orders/credit is new";
  const warning = expect.stringContaining(changes);

  expect(await register("--quiet")).toMatchObject({ exitCode: 0, noted: warning });
  const response = await requireReplay("POST", "/deployments", { uri });
  expect(await response.json()).toMatchObject({ warnings: [warning] });
});

test("code that does not answer fails only a required check", async () => {
  code = undefined;
  const noted = expect.stringContaining("not known whether");
  expect(await register("")).toMatchObject({ exitCode: 0, noted });
  expect((await register("--require-replay")).exitCode).not.toBe(0);
});

test("a repeated registration does not wait for an app that is down behind its proxy", async () => {
  failure = { status: 503 };
  const noted = expect.stringContaining("no answer within 3 s");
  expect(await register("")).toMatchObject({ exitCode: 0, noted });
});

test("a check before the switch has the settings and the calls of the old code", async () => {
  expect(await check()).toMatchObject({ exitCode: 0, noted: expect.stringContaining("1 of 1") });
  code = orders({ last: "pack" });
  expect((await check(" --completed")).exitCode).toBe(1);
  expect((await check()).exitCode).toBe(0);
  expect((await check(" --unfinished")).exitCode).toBe(0);
  code = OTHER;
  expect((await check(" --unfinished")).printed).toContain("no handler Orders/order");
  expect((await check("/typo")).exitCode).toBe(4);
});

test("the error for an app without HTTP/2 names the flag", async () => {
  expect((await register("--force")).noted).toContain("Add --use-http1.1");
  expect((await stet(`replay --deployment ${uri}`)).noted).toContain("--use-http1.1");
});

test.each([
  [404, "<html>", "such as /api/stet"],
  [503, '{"code":"MOUNT_NOT_CONFIGURED"}', "REQUEST_IDENTITY_KEYS"],
])("an app that answers %i is not told to start", async (status, body, advice) => {
  failure = { status, body };
  expect((await register("--force --use-http1.1")).noted).toContain(advice);
});
